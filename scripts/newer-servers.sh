#!/bin/sh
# Prints the value of REDOUBT_ORACLE: the paths of the servers that are the reference for commands newer than Redis 7.0.
# Unless that variable is set, it installs them from conda-forge into .cache. Without micromamba it prints nothing, and
# the comparison is skipped.
set -eu
cd "$(dirname "$0")/.."

if [ -n "${REDOUBT_ORACLE:-}" ]; then
	echo "$REDOUBT_ORACLE"
	exit
fi

paths=
for package in redis-server=8.8.0 valkey-server=9.1.0; do
	name=${package%=*}
	prefix=$PWD/.cache/$name-${package#*=}
	[ -x "$prefix/bin/$name" ] || echo "newer-servers: installing $package into $prefix" >&2
	if [ ! -x "$prefix/bin/$name" ] &&
		! micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$package" >&2; then
		echo "newer-servers: cannot install $package with micromamba; set REDOUBT_ORACLE to use your own" >&2
		exit 0
	fi
	paths=${paths:+$paths:}$prefix/bin/$name
done
echo "$paths"
