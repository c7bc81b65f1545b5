#!/bin/sh
# Fails if a Go program that imports fsm, cluster, resp or transport of a release would no longer compile:
# scripts/apidiff.sh [COMMIT...], by default the last two releases.
set -eu
cd "$(dirname "$0")/.."

[ $# -gt 0 ] || set -- ea32338d a509fec5

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/apidiff" ./internal/testkit/apidiff

for release; do
	git cat-file -e "$release^{commit}" 2>/dev/null || {
		echo "apidiff: this clone lacks the commit $release; run git fetch --unshallow" >&2
		exit 1
	}
	mkdir "$work/$release"
	git archive "$release" | tar -x -C "$work/$release"
	"$work/apidiff" "$work/$release" . ./fsm/... ./cluster/... ./resp/... ./transport/... || {
		echo "apidiff: these changes break programs written for $release; keep the old names as aliases or forwards" >&2
		exit 1
	}
	echo "apidiff: programs written for $release still compile"
done
