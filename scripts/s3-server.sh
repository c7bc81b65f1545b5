#!/bin/sh
# Prints the value of REDOUBT_MINIO: the path of a real S3 server, against which the archive's client is tested. Unless
# that variable is set, it installs one from conda-forge into .cache. Without micromamba it prints nothing, and the test
# is skipped.
set -eu
cd "$(dirname "$0")/.."

if [ -n "${REDOUBT_MINIO:-}" ]; then
	echo "$REDOUBT_MINIO"
	exit
fi

prefix=$PWD/.cache/minio-server
[ -x "$prefix/bin/minio" ] || echo "s3-server: installing minio-server into $prefix" >&2
if [ ! -x "$prefix/bin/minio" ] &&
	! micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge minio-server >&2; then
	echo "s3-server: cannot install minio-server with micromamba; set REDOUBT_MINIO to use your own" >&2
	exit 0
fi
echo "$prefix/bin/minio"
