#!/usr/bin/env bash
# Builds the release of HEAD twice, and fails unless all files are equal. The builds differ in their folders, umasks and
# time zones, and the second compiles its programs without Go's build cache. Run it with make test-release.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

export PLATFORMS=${PLATFORMS:-linux/amd64}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
first=$work/redoubt
second="$work/another place/clone"

umask 022
git clone --quiet . "$first"
TZ=UTC "$first/deploy/release.sh"

umask 077
git clone --quiet . "$second"
TZ=Pacific/Auckland "$second/deploy/release.sh" -a

diff --recursive --brief "$first/dist" "$second/dist"
echo "both builds for $PLATFORMS are equal"
