#!/usr/bin/env bash
# Packs one platform of a release: deploy/pack.sh NFPM OS FOLDER
# The folder has the program and the generated files. This script adds the files that come straight from the sources,
# and for Linux writes a .deb and an .rpm beside the folder. It needs ARCH, VERSION and SOURCE_DATE_EPOCH.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
nfpm=$1 os=$2
export DIST=$3

# The manual and the program's messages name files by their paths in the sources, so these keep their paths.
cp -rL --parents LICENSE README.md CHANGELOG.md docs deploy/{grafana,haproxy.cfg} \
	deploy/prometheus/{prometheus.yml,*.rules.yml} "$DIST"
if [ "$os" = linux ]; then
	cp deploy/package/{redoubt.conf,proxy.env} deploy/systemd/* "$DIST"
fi

# A link to a file that is not shipped, such as source code, leads to the release's tag instead.
sources=$(sed -n 's/^homepage: //p' deploy/package/nfpm.yaml)/blob/v$VERSION
grep -rPo --include='*.md' '\]\(\K[\w./-]+(?=[#)])' README.md CHANGELOG.md docs | while IFS=: read -r page target; do
	path=${page%"${page##*/}"}$target
	if [ -e "$path" ] && [ ! -e "$DIST/$path" ]; then
		sed -i "s|](${target//./\\.}\([#)]\)|]($sources/$(realpath -s --relative-to=. "$path")\1|g" "$DIST/$page"
	fi
done

# Neither the builder's umask nor the time of the build may show in the files.
chmod -R u=rwX,go=rX,a-s "$DIST"
find "$DIST" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
if [ "$os" = linux ]; then
	for packager in deb rpm; do
		"$nfpm" package --config deploy/package/nfpm.yaml --packager $packager --target "$(dirname "$DIST")"
	done
fi
