#!/bin/bash
# test-docs.sh is `make test-docs`: it checks the links in the manual, compares the manual with the code, and runs its
# examples with Erlang/OTP 27 and Elixir. It takes no arguments.
#
# It leaves a few commands to `make test-ci` and `make test-all`: those that need root, Docker, Kubernetes, rebar3, the AWS
# CLI or a release of gonode.
#
# The script needs x86-64 Debian or Ubuntu, and installs Erlang and Elixir without root. If curl, jq or openssl is missing and
# you aren't root, it asks you to install the package.
set -euo pipefail
unset CDPATH
cd "$(dirname "${BASH_SOURCE[0]}")/.."
GO=${GO:-go}
GOTEST=${GOTEST:-$GO test}

# The tests that read the manual, in packages that mostly test other things. If you write such a test, add it here.
readers=(
  ./cmd/gonode:TestCommandsDocIsUpToDate
  ./cmd/gonode:TestExampleConfiguration
  ./cmd/gonode:TestHelpListsLibclusterVariables
  ./cmd/gonode:TestReferenceListsEveryCommand
  ./internal/daemon/admin:TestDocumentedMetricsExist
  ./internal/daemon/config:TestExampleFileHasEveryKey
  ./internal/daemon/config:TestKeyReferenceIsUpToDate
  ./internal/daemon/hooks:TestReferenceListsAllEventsAndVariables
  ./integration/inspect:TestInterpretedCodeHasNoReceiveTimeouts
  ./integration/kubernetes:TestDocumentedManifestsAreValid
  ./integration/run:TestEventsWorkWithoutGo
  ./integration/run:TestMixTasks
  ./integration/serve:TestCallerCanSetDelaySendAsInManual
  ./integration/serve:TestErlangStreamExamplesInManualWork
  ./integration/serve:TestGeneratedClientUploads
  ./integration/serve:TestLibraryTypesRoundTripThroughElixir
)
packages=("${readers[@]%:*}")
names=$(IFS='|'; echo "${readers[*]#*:}")

# A broken link is the most likely mistake, and takes seconds to find.
$GOTEST -vet=off ./internal/testkit/house

for program in curl jq openssl; do integration/require.sh $program $program; done
integration/otp.sh 27 elixir

# Go's test cache is disabled, because it doesn't track the programs that these tests start.
export GONODE_TEST="docs long otp27 elixir jq openssl"
failed=
$GOTEST -vet=off -count=1 -parallel=4 -timeout=30m ./integration/docs || failed=1
$GOTEST -vet=off -count=1 -parallel=4 -p=2 -run "^($names)\$" "${packages[@]}" || failed=1

if [ -n "$failed" ]; then echo "Tests have failed. Look for FAIL above."; exit 1; fi
echo "The checks of the manual have passed."
