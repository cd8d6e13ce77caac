#!/bin/bash
# Makes page.webp and page-dark.webp, the pictures of the dashboard, from a real cluster. Run it in the root of the
# repository. It needs Debian's packages chromium and fonts-inter.
set -eu
integration/otp.sh 25 27
GONODE_TEST="otp25 otp27 chromium" go test -count=1 -run TestDashboardFollowsRealCluster ./integration/page -picture "$PWD/docs/pictures/page.webp"
