#!/bin/sh
# Prints the arguments with which "go test" on Linux runs the packages that differ on other platforms, with their files
# for those. An overlay puts each NAME_other.go in the place of NAME_linux.go, and takes /proc and Linux's tests away.
# The poller is left to the build tag portable, and a file that calls sysctl cannot be compiled here.
set -eu
cd "$(dirname "$0")/.."
dir=.cache/other-platforms
mkdir -p $dir
others=$(grep -rlE --include='*_other.go' '^//go:build (unix && )?!linux$' cluster internal resp/internal transport |
	xargs grep -L Sysctl | sort)
packages=$(for file in $others; do dirname "./$file"; done | uniq)

# replace FILE SED-SCRIPT SOURCE prints one member of the overlay.
replace() {
	copy=$dir/$(echo "$1" | tr / -).txt
	sed "$2" "$3" >"$copy"
	printf '"%s": "%s",\n' "$PWD/$1" "$PWD/$copy"
}

{
	echo '{"Replace": {'
	for file in $others; do
		replace "${file%_other.go}_linux.go" '/^\/\/go:build/d' "$file"
	done
	for file in $(find $packages -maxdepth 1 -name '*_linux_test.go'); do
		printf '"%s": "",\n' "$PWD/${file#./}"
	done
	replace internal/base/process/sysinfo/process.go 's,"/proc/,"/absent/,' internal/base/process/sysinfo/process.go | sed 's/,$//'
	echo '}}'
} >$dir/overlay.json
echo -overlay=$dir/overlay.json $packages ./resp/info
