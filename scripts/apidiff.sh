#!/bin/sh
# Fails if a Go program that imports fsm, cluster, resp or transport of a release would no longer compile:
# scripts/apidiff.sh [COMMIT], by default the last release.
set -eu
cd "$(dirname "$0")/.."

release=${1:-a509fec5}
module=$(go list -m)
git cat-file -e "$release^{commit}" 2>/dev/null || {
	echo "apidiff: this clone lacks the commit $release; run git fetch --unshallow" >&2
	exit 1
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
GOBIN=$work go install golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
mkdir "$work/old"
git archive "$release" | tar -x -C "$work/old"

# apidiff names each internal package that it skips, so its messages are shown only if it fails.
apidiff() { "$work/apidiff" -m "$@" 2>"$work/log" || { cat "$work/log" >&2 && exit 1; }; }
(cd "$work/old" && apidiff -w "$work/old.api" "$module")
apidiff -incompatible "$work/old.api" "$module" >"$work/changes"

# Two kinds of change break no program. Constants that name the newest level or format are meant to grow. And no program
# can spell the path of an internal package, so a type that is only passed on may move from one to another.
awk '
	!/^- (\.\/|package .*\/)(fsm|cluster|resp|transport)[.\/:]/ { next }
	/(Newest|Version): value changed/ { next }
	{
		line = $0
		gsub(/\/internal\/base\//, "/internal/", line)
		if (sub(/^.*: changed from /, "", line) && split(line, types, " to ") == 2 && types[1] == types[2]) next
		print
		broken = 1
	}
	END { exit broken }
' "$work/changes" || {
	echo "apidiff: these changes break programs written for $release; keep the old names as aliases or forwards" >&2
	exit 1
}
echo "apidiff: programs written for $release still compile"
