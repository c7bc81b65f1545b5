#!/usr/bin/env bash
# Builds a release into dist/: an archive, a .deb and an .rpm for Linux on amd64 and arm64, CycloneDX SBOMs and
# checksums. Run it with make release. The build is reproducible.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The latest version that builds with the Go release in go.mod.
NFPM=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3

GO=${GO:-go}
# The program finds its own version, with the commit if that is not tagged, unless VERSION replaces it.
flags=(-trimpath -ldflags "-s -w -X main.version=${VERSION:-}")
VERSION=${VERSION:-$(scripts/version.sh)}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export VERSION SOURCE_DATE_EPOCH

rm -rf dist
mkdir -p dist/tools dist/common/man dist/common/completions
GOBIN=$PWD/dist/tools $GO install "$NFPM"

# These files are the same on all architectures, so a host build generates them.
$GO build "${flags[@]}" -tags man -o dist/tools/redoubt ./cmd/redoubt
MAN_DATE=$(date -u -d "@$SOURCE_DATE_EPOCH" +%F) dist/tools/redoubt man dist/common/man
gzip -n9 dist/common/man/*
dist/tools/redoubt completion bash >dist/common/completions/redoubt.bash
dist/tools/redoubt completion zsh >dist/common/completions/_redoubt
dist/tools/redoubt completion fish >dist/common/completions/redoubt.fish
cat >dist/common/copyright <<-END
	Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
	Upstream-Name: Redoubt
	Source: https://github.com/redoubtdb/redoubt

	Files: *
	Copyright: 2026 The Redoubt authors
	License: Apache-2.0
	 On Debian systems the text is in /usr/share/common-licenses/Apache-2.0.
END
gzip -n9 >dist/common/changelog.gz <<-END
	redoubt (${VERSION/-/\~}) unstable; urgency=medium

	  * Version $VERSION: CHANGELOG.md in the sources says what is new.

	 -- The Redoubt authors <maintainers@redoubt.invalid>  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
END

for arch in amd64 arm64; do
	name=redoubt-$VERSION-linux-$arch
	export ARCH=$arch DIST=dist/$name
	mkdir -p "$DIST"
	cp -r dist/common/. LICENSE README.md deploy/package/{redoubt.conf,proxy.env} deploy/systemd/*.service "$DIST"
	CGO_ENABLED=0 GOOS=linux GOARCH=$arch $GO build "${flags[@]}" -o "$DIST/redoubt" ./cmd/redoubt
	$GO run ./deploy/sbom "$VERSION" "$DIST/redoubt" >"dist/$name.cdx.json"
	find "$DIST" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	for kind in deb rpm; do
		dist/tools/nfpm package --config deploy/package/nfpm.yaml --packager $kind --target dist/
	done
	tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -C dist -cf - "$name" | gzip -n9 >"dist/$name.tar.gz"
	rm -r "$DIST"
done
rm -r dist/tools dist/common
cd dist
sha256sum -- * >SHA256SUMS
ls -l
