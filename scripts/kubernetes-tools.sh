#!/bin/sh
# Prints the value of REDOUBT_KUBERNETES: a directory with Kubernetes, etcd and Helm in bin, and with the chart and
# the program of earlier releases under their commits. Unless that variable is set, it installs them
# from conda-forge into .cache.
# Without micromamba it prints nothing, and the tests say that they cannot run.
set -eu
cd "$(dirname "$0")/.."

if [ -n "${REDOUBT_KUBERNETES:-}" ]; then
	echo "$REDOUBT_KUBERNETES"
	exit
fi

prefix=$PWD/.cache/kubernetes
[ -x "$prefix/bin/kubectl" ] || echo "kubernetes-tools: installing Kubernetes, etcd and Helm into $prefix" >&2
if [ ! -x "$prefix/bin/kubectl" ] && ! micromamba create --quiet --yes --prefix "$prefix" --override-channels \
	--channel conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 kubernetes-helm=4.2.0 >&2; then
	echo "kubernetes-tools: cannot install Kubernetes with micromamba; set REDOUBT_KUBERNETES to use your own" >&2
	exit 0
fi

sources=$(mktemp -d)
trap 'rm -rf "$sources"' EXIT
for release in ea32338d 82ba0a68; do
	[ ! -x "$prefix/$release/redoubt" ] || continue
	git cat-file -e "$release^{commit}" 2>/dev/null || {
		echo "kubernetes-tools: this clone lacks the commit $release; run git fetch --unshallow" >&2
		exit 1
	}
	source=$(mktemp -d -p "$sources")
	git archive "$release" | tar -x -C "$source"
	mkdir -p "$prefix/$release"
	cp -R "$source/deploy/helm/redoubt/." "$prefix/$release/chart"
	CGO_ENABLED=0 go build -C "$source" -o "$prefix/$release/redoubt" ./cmd/redoubt
done
echo "$prefix"
