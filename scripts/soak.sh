#!/bin/sh
# Runs targets of the Makefile one after the other, and ends with a table of what they did: scripts/soak.sh TARGET...
# A target prints one or more summary lines of the form
#
#     NAME: 200 seeds, 0 failed, 0 violations; 123456 operations; 789 faults
#
# It fails if it exits with an error, counts a failure or a violation, or prints no such line. The others still run.
set -u
cd "$(dirname "$0")/.."
logs=${SOAK_LOGS:-bin/soak}
mkdir -p "$logs" || exit 1

row='%-16s %6s %7s %12s %8s %11s %8s  %s\n'
table=$(printf "$row" proof runs failed operations faults violations minutes result)
status=0
for proof; do
	began=$(date +%s)
	{
		${MAKE:-make} "$proof" 2>&1
		echo $? >"$logs/$proof.status"
	} | tee "$logs/$proof.log"
	line=$(awk -v row="$row" -v proof="$proof" -v code="$(cat "$logs/$proof.status")" -v seconds=$(($(date +%s) - began)) '
		match($0, /: [0-9]+ seeds, [0-9]+ failed, [0-9]+ violations; [0-9]+ operations; [0-9]+ faults/) {
			split(substr($0, RSTART), word)
			runs += word[2]; failed += word[4]; violations += word[6]; operations += word[8]; faults += word[10]
		}
		END {
			good = code == 0 && runs > 0 && failed + violations == 0
			printf row, proof, runs + 0, failed + 0, sprintf("%.0f", operations), faults + 0, violations + 0,
				sprintf("%.1f", seconds / 60), good ? "passed" : "FAILED"
			exit !good
		}' "$logs/$proof.log") || status=1
	table="$table
$line"
done
printf '\n%s, logs in %s\n%s\n' "$(git describe --always --dirty 2>/dev/null || echo 'no commit')" "$logs" "$table"
exit $status
