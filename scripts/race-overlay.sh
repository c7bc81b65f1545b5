#!/bin/sh
# Prints a flag for "go test -race" that keeps the detector from crashing under testing/synctest (golang/go issue 78156).
# Go 1.26 runs all timers of a bubble in one context of the detector, even on two threads at once. With this overlay only
# the bubble's root uses that context, and other goroutines use that of their processor, as they do outside a bubble.
# It prints nothing for another release, and only a warning where it cannot help.
set -eu
go=${1:-go}
source="$($go env GOROOT)/src/runtime/time.go"
case $($go env GOVERSION) in go1.26*) ;; *) exit 0 ;; esac
give_up() {
	echo "race-overlay.sh: $1, so the race detector may crash under testing/synctest" >&2
	exit 0
}
case $source in "$($go env GOMODCACHE)"/*) give_up "Go refuses overlays for a toolchain that it has fetched" ;; esac

dir=.cache/race-overlay
mkdir -p $dir
# The files are renamed into place, because another job of make may be reading them.
sed '/^func (t \*timer) unlockAndRun(/,/^}/s/if bubble == nil {/if bubble == nil || gp.m.curg != bubble.root {/' "$source" >$dir/$$
if cmp -s "$source" $dir/$$; then
	rm $dir/$$
	give_up "the patch does not fit $source"
fi
mv $dir/$$ $dir/time.go.txt
printf '{"Replace": {"%s": "%s"}}\n' "$source" $dir/time.go.txt >$dir/$$
mv $dir/$$ $dir/overlay.json
echo "-overlay=$dir/overlay.json"
