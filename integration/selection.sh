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

# These unit tests simulate large clusters, or fill a node's memory. `make test` leaves them to `make test-ci`, which runs them without the
# race detector, because that makes them up to ten times slower.
large_tests=(
  ./node:TestAcceptedDownloadsFinishWhenMemoryIsScarce
  ./node:TestNumberOfQueuedCastsIsNotLimited
  ./node:TestStalledIteratorsDoNotSlowAReader
  ./node:TestStalledIteratorsStayWithinTheirLimit
  ./node:TestStreamsGiveWayToFullQueues
  ./internal/cluster/engine:TestClusterConverges
  ./internal/cluster/engine:TestDialsAreBatchedWhenManyNodesAreDown
  ./internal/cluster/engine:TestUnlistedNodesAreEventuallyForgotten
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

# CI must finish in 15 minutes on two cores, so it leaves these tests to `make test-all`. A test belongs here if it takes more than
# about four seconds of CPU time, or waits for half a minute, unless no other test covers its feature.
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
  ./integration/cluster:TestFormReconnectsAfterMachineFailure
  ./integration/cluster:TestGonodeEventsOverrulesOnlyASilentGoNode
  ./integration/inspect:TestCommonElixirWaitsAreExplained
  ./integration/inspect:TestDashboardKeepsCountingRestarts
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
  ./integration/inspect:TestEndingOfBusyNode
  ./integration/inspect:TestFloodedConnectionIsReported
  ./integration/inspect:TestOpenAndDoctorCommandsReportAllFaults
  ./integration/inspect:TestStuckAndSlowGoServicesAreReported
  ./integration/serve:TestClientLosesNoCallsDuringRollingRestarts
  ./integration/serve:TestClientLosesNoCallsDuringUpgrade
  ./integration/serve:TestSlowReaderDelaysOnlyItsOwnStream
  ./integration/serve:TestMillionCallsLeaveNothingBehind
  ./integration/serve:TestOverloadedServiceRecovers
  # Special cases that start many nodes
  ./integration/cluster:TestCommandsAndDaemonWorkWithForeignNode
  ./integration/cluster:TestErlangNodeStaysReachableWhenEPMDChanges
  ./integration/cluster:TestFollowingErrorHintsFixesCommonMistakes
  ./integration/cluster:TestFormJoinsDespiteUnlistedNodeBehindFirewall
  ./integration/cluster:TestFormKeepsClustersApartIfNodeNamesClash
  ./integration/cluster:TestFormReconnectsWhileDNSIsDown
  ./integration/inspect:TestDoctorExplainsClusterMisconfiguration
  ./integration/inspect:TestSplitThatRestartHasHiddenIsReported
  ./integration/inspect:TestSplitWithLateJoinersOnBothSidesIsRepaired
  ./integration/inspect:TestSplitWithSideOfOnlyLateJoinersIsRepaired
  ./integration/run:TestChildren
  # Many runs of other programs
  ./integration/bench:TestEveryWorkloadRunsWithEveryPeer
  ./integration/cluster:TestAlertsFireOncePerCause
  ./integration/cluster:TestPostgresCancelsBlockedStatements
  ./integration/docs:TestExamplesWithErlangNodesPass
  ./integration/docs:TestStepsInTestingDocWork
  ./integration/docs:TestSubscriberExamplesSurviveGoNodeRestart
  ./integration/page:TestDashboardFollowsRealCluster
  ./integration/page:TestKeyboardNavigationAndSearch
  ./integration/page:TestLayoutFitsAllClusterAndScreenSizes
  ./integration/page:TestOnlyMissingConnectionsAreDrawn
  ./integration/run:TestElixirAppCopesWithMisbehavingGoProgram
  ./integration/run:TestMixExample
  ./integration/run:TestRebar3ReleaseGetsEventsThroughTheReplacementOfItsGoNode
  ./integration/run:TestReleaseUpgrade
  ./integration/serve:TestStockExampleExUnitTestsPass
)
