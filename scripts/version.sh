#!/bin/sh
# Prints this source's number. With an argument, prints that release's name in git: scripts/version.sh [RELEASE]
set -eu

case ${1:-} in
'') sed -n 's/^const release = "\(.*\)"$/\1/p' "$(dirname "$0")/../cmd/redoubt/version.go" ;;
# These releases have no tags.
0.1.0) echo d46e53fb ;;
0.2.0) echo a509fec5 ;;
0.3.0) echo ea32338d ;;
0.4.0) echo ce302ccd ;;
0.5.0) echo e9ef180e ;;
0.6.0) echo 81444865 ;;
0.7.0) echo bf88277c ;;
1.0.0) echo e03c93a1 ;;
1.1.0) echo f51919e1 ;;
1.2.0) echo 82ba0a68 ;;
[0-9]*.*.*) echo "v$1" ;;
*) echo "$1" ;;
esac
