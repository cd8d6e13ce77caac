#!/bin/sh
# Records what the earlier releases do with the samples of releases_test.go. It needs the git history, and is only
# necessary after a change to these samples.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
for release in 0274fd8 370c6fcf 0685490a; do
	mkdir "$tmp/$release"
	git -C "$here/../../.." archive "$release" go.mod go.sum etf internal | tar -x -C "$tmp/$release"
	rm "$tmp/$release"/etf/*_test.go
	cp "$here/../../releases_test.go" "$tmp/$release/etf"
	GONODE_RECORD=$here/$release.txt GOWORK=off go -C "$tmp/$release" test -vet=off -count=1 -run TestConversionsMatchEarlierReleases ./etf
done
