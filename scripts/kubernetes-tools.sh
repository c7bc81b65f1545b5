#!/bin/sh
# Prints the value of REDOUBT_KUBERNETES: a directory with Kubernetes, etcd and Helm in bin, and with the chart and
# the program of the last release in released. Unless that variable is set, it installs them from conda-forge into .cache.
# Without micromamba it prints nothing, and the tests say that they cannot run.
set -eu
cd "$(dirname "$0")/.."

if [ -n "${REDOUBT_KUBERNETES:-}" ]; then
	echo "$REDOUBT_KUBERNETES"
	exit
fi

release=a509fec5
prefix=$PWD/.cache/kubernetes
if [ ! -x "$prefix/bin/helm" ] && ! micromamba create --quiet --yes --prefix "$prefix" --override-channels \
	--channel conda-forge kubernetes-server=1.34.3 etcd=3.4.16 kubernetes-helm=4.2.0 >&2; then
	echo "kubernetes-tools: cannot install Kubernetes with micromamba; set REDOUBT_KUBERNETES to use your own" >&2
	exit 0
fi

if [ ! -x "$prefix/$release/redoubt" ]; then
	git cat-file -e "$release^{commit}" 2>/dev/null || {
		echo "kubernetes-tools: this clone lacks the commit $release; run git fetch --unshallow" >&2
		exit 1
	}
	source=$(mktemp -d)
	trap 'rm -rf "$source"' EXIT
	git archive "$release" | tar -x -C "$source"
	mkdir -p "$prefix/$release"
	cp -R "$source/deploy/helm/redoubt/." "$prefix/$release/chart"
	CGO_ENABLED=0 go build -C "$source" -o "$prefix/$release/redoubt" ./cmd/redoubt
fi
ln -sfn "$release" "$prefix/released"
echo "$prefix"
