#!/bin/bash
# selection.sh is sourced by test.sh and test-all.sh. It lists the tests that they treat specially, so that `make test` and CI stay short.

# names PACKAGE:TEST...: prints a pattern that matches the tests.
names() { local IFS='|'; echo "^(${*#*:})\$"; }

# except "PATTERN..." EXCLUDED...: prints the packages that match the patterns in the first argument, but none of the others.
# shellcheck disable=SC2086
except() { $GO list $1 | grep -vxFf <(shift; $GO list "$@"); }

# The tests with real nodes that `make test` runs. They show that the main features work with this machine's Erlang.
basic_tests=(
  ./integration/protocol:TestMesh
  ./integration/protocol:TestWrongCookieIsRejected
  ./integration/protocol:TestTLSConnectionSurvivesRekeying
  ./integration/protocol:TestErlangTermsRoundTripThroughGo
  ./integration/protocol:TestGoCallsErlangProcesses
  ./integration/protocol:TestGoProcessesAnswerErlangCalls
  ./integration/protocol:TestGoProcessesBehaveLikeGenServer
  ./integration/protocol:TestKilledNodeIsReportedAtOnceAndRediscovered
  ./integration/protocol:TestConnectedGoNodeDoesNotDisturbGlobalOrPG
  ./integration/cluster:TestRegistersAgainAfterEPMDRestart
  ./integration/cluster:TestErlangProcessSubscribesToGoNodeEvents
  ./integration/cluster:TestFormConnectsPlainErlangNodes
  ./integration/cluster:TestAwaitClusterLooksForOtherNodesBeforeItIsFirst
)

# These unit tests simulate large clusters in one goroutine. `make test` leaves them to `make test-ci`, which runs them without the
# race detector.
large_tests=(
  ./internal/cluster/engine:TestDialsAreBatchedWhenManyNodesAreDown
  ./internal/cluster/engine:TestUnresponsiveAddressesDoNotStarveOtherNodes
  ./internal/cluster/form:TestLargeDistantClusterStartsAtOnce
  ./internal/cluster/form:TestRollingDeploymentAcrossRegions
  ./internal/cluster/form:TestRulesInLargeClusters
)

# The packages in which goroutines share the most state. The race detector needs a build of its own, so CI uses it only for these.
concurrent=(
  ./{dist,epmd,events,global,pg,phoenix,node}
  ./node/internal/{ergo,peers,process,serve}
  ./internal/cluster/{engine,hosts,mesh,polls}
  ./internal/daemon/{hooks,parent}
  ./internal/util/memory
  ./strategy/{dns,epmd,gossip}
)

# CI must finish in 15 minutes, so it leaves these tests to `make test-all`.
slow_tests=(
  # Long stories and random faults
  ./integration/cluster:TestEndurance
  ./integration/cluster:TestGonodeEventsSurvivesRandomFaults
  ./integration/cluster:TestNormalDayReportsNothing
  ./integration/cluster:TestRecommendedSetUpsPageOnlyForCrash
  ./integration/cluster:TestSubscribersKeepCorrectNodeListUnderChurn
  ./integration/protocol:TestGlobalNamesHaveOneOwnerAfterFaults
  ./integration/serve:TestTypespecsAreCorrectForRandomSignatures
  # Long outages
  ./integration/cluster:TestFormHealsBeyondPromisedDistance
  ./integration/cluster:TestFormJoinsNodeOnceItIsAllowed
  ./integration/cluster:TestFormSurvivesLostNodeList
  ./integration/inspect:TestTwoSingletonsPage
  # Many nodes, or much data
  ./integration/inspect:TestOneDuplicateAmongManyNamesIsFoundWithinMemoryBudget
  ./integration/cluster:TestGonodeEventsSubscribersCallEachNodeThatJoins
  ./integration/cluster:TestFormAcrossRegions
  ./integration/cluster:TestFormDeploymentAcrossRegions
  ./integration/inspect:TestQueriesStayWithinMemoryBudget
  ./integration/serve:TestConcurrentStreamsStayWithinMemoryLimit
  ./integration/serve:TestLargeRequestsStayWithinMemoryLimit
  ./integration/serve:TestLargeTransfersStayWithinMemoryLimit
  ./integration/serve:TestQueuesStreamsAndRequestsShareMemoryLimit
  # Loads that need the whole machine
  ./integration/serve:TestMillionCallsLeaveNothingBehind
  ./integration/serve:TestOverloadedServiceRecovers
  # Many runs of other programs
  ./integration/bench:TestEveryWorkloadRunsWithEveryPeer
  ./integration/cluster:TestAlertsFireOncePerCause
  ./integration/docs:TestStepsInTestingDocWork
  ./integration/docs:TestSubscriberExamplesSurviveGoNodeRestart
  ./integration/inspect:TestSplitWithSideOfOnlyLateJoinersIsRepaired
  ./integration/page:TestLayoutFitsAllClusterAndScreenSizes
  ./integration/run:TestElixirAppCopesWithMisbehavingGoProgram
  ./integration/run:TestRebar3ReleaseGetsEventsThroughTheReplacementOfItsGoNode
  ./integration/run:TestReleaseUpgrade
)
