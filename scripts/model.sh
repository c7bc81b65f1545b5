#!/bin/sh
# Checks the model of the short way with Spin: it must hold with all rules, and fail without each. Needs spin and cc.
set -eu
model=$(cd "$(dirname "$0")" && pwd)/short-way.pml
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# check RULE BEFORE AFTER TERMS LENGTH EVENTS prints the number of errors, and then of states.
check() {
	spin -DWITHOUT="$1" -DBEFORE="$2" -DAFTER="$3" -DTERMS="$4" -DLENGTH="$5" -DEVENTS="$6" -a "$model" >&2
	cc -O1 -w -DSAFETY -DNOREDUCE -o pan pan.c
	./pan -m100000 -w26 >out || true
	if grep -q 'out of memory\|depth too small' out; then
		echo "the search was incomplete" >&2
		exit 1
	fi
	echo "$(sed -n 's/.*errors: //p' out) $(awk '/states, stored/ { print $1 }' out)"
}

holds() {
	result=$(check NONE "$@")
	echo "$1 voters become $2, with $3 terms and $4 entries, and $5: ${result% *} errors in ${result#* } states"
	[ "${result% *}" = 0 ]
}

fails() {
	result=$(check "$@")
	echo "without the rule $1: ${result% *} errors"
	[ "${result% *}" = 1 ]
}

holds 3 3 3 2 CUT+COPY+READ
holds 3 3 4 2 CUT
holds 3 4 2 2 CUT+COPY
holds 4 3 2 3 0
holds 4 5 2 2 0
for rule in SYNCED READ_WAITS FRESH_TERM COPY_READS COPY_VOTES; do
	fails "$rule" 3 3 3 2 CUT+COPY+READ
done
fails OWN_TERM 3 3 4 2 CUT
fails SAME_TERM 3 3 4 2 CUT
fails VOTER 3 4 2 2 CUT+COPY
fails MAJORITY 4 5 2 2 0
