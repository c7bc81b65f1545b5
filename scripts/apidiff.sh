#!/bin/sh
# Fails if a Go program that imports fsm, cluster, resp or transport of a release would no longer compile:
# scripts/apidiff.sh [RELEASE...], by default the first and the last, which has passed this check against the others.
# A release is a number such as 0.3.0, or a commit. Exported names that the last release lacks must be listed in
# scripts/apidiff-added.txt. Only the first release has names that may break, those in scripts/apidiff-broken.txt.
set -eu
cd "$(dirname "$0")/.."

first=0.1.0
last=1.2.0
[ $# -gt 0 ] || set -- $last $first

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/apidiff" ./internal/testkit/apidiff

for release; do
	commit=$(scripts/version.sh "$release")
	git cat-file -e "$commit^{commit}" 2>/dev/null || {
		echo "apidiff: this clone lacks $commit; run git fetch --unshallow" >&2
		exit 1
	}
	mkdir "$work/$release"
	git archive "$commit" | tar -x -C "$work/$release"
	added=
	[ "$release" != $last ] || added=scripts/apidiff-added.txt
	broken=
	[ "$release" != $first ] || broken=scripts/apidiff-broken.txt
	"$work/apidiff" -added "$added" -broken "$broken" "$work/$release" . ./fsm/... ./cluster/... ./resp/... ./transport/... || {
		echo "apidiff: programs written for $release must compile, so keep old names as aliases or forwards." \
			"Make a new name internal, or add it to scripts/apidiff-added.txt if users need it." >&2
		exit 1
	}
	echo "apidiff: programs written for $release still compile${broken:+, unless they use a name in $broken}"
done
