#!/bin/sh
# Prints a pattern for go test's -run or -skip that matches the tests with one of the given marks, or nothing if there
# are none: scripts/marked-tests.sh MARK...
# A mark is a line such as //test:race in the comment of a test. The Makefile says what each one means.
set -eu
cd "$(dirname "$0")/.."

grep -rl --include='*_test.go' --exclude-dir=node_modules '^//test:' cluster cmd fsm integration internal resp transport |
	sort | xargs awk -v wanted=" $* " '
		sub(/^\/\/test:/, "") && index(wanted, " " $1 " ") { marked = 1 }
		marked && /^func / {
			sub(/\(.*/, "", $2)
			names = names "|" $2
			marked = 0
		}
		END { if (names) print "^(" substr(names, 2) ")$" }'
