#!/usr/bin/env bash
# Builds a release into dist/: an archive and a CycloneDX SBOM for each of the PLATFORMS, a .deb and an .rpm for Linux,
# and checksums. Run it with make release. Arguments go to the go build of the shipped programs.
# One commit and one release of Go give the same bytes, which deploy/reproduce.sh checks.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The latest version that builds with the Go release in go.mod. scripts/test-deps.sh and the tests read this line.
NFPM=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

GO=${GO:-go}
PLATFORMS=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}
# The program finds its own version, with the commit if that is not tagged, unless VERSION replaces it.
flags=(-trimpath -ldflags "-s -w -X main.version=${VERSION:-}")
VERSION=${VERSION:-$(scripts/version.sh)}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export VERSION SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC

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
	Redoubt, from https://github.com/redoubtdb/redoubt
	Copyright 2026 The Redoubt authors

	Redoubt's own code is under the Apache License 2.0. On Debian systems the text
	is in /usr/share/common-licenses/Apache-2.0.

	With the code of others that it contains, the program is under
	$(sed -n 's/^license: //p' deploy/package/nfpm.yaml).
	Their copyright notices and licenses are in THIRD_PARTY_NOTICES, which the
	packages install in /usr/share/licenses/redoubt.
END
gzip -n9 >dist/common/changelog.gz <<-END
	redoubt (${VERSION/-/\~}) unstable; urgency=medium

	  * Version $VERSION: /usr/share/redoubt/CHANGELOG.md says what is new.

	 -- The Redoubt authors <maintainers@redoubt.invalid>  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
END

for platform in $PLATFORMS; do
	os=${platform%/*} arch=${platform#*/}
	name=redoubt-$VERSION-$os-$arch
	export ARCH=$arch DIST=dist/$name
	mkdir -p "$DIST"
	cp -r dist/common/. "$DIST"
	deploy/notices.sh "$os" "$arch" >"$DIST/THIRD_PARTY_NOTICES"
	CGO_ENABLED=0 GOOS=$os GOARCH=$arch $GO build "${flags[@]}" "$@" -o "$DIST/redoubt" ./cmd/redoubt
	$GO run ./deploy/sbom "$VERSION" "$DIST/redoubt" >"dist/$name.cdx.json"
	deploy/pack.sh dist/tools/nfpm "$os" "$DIST"
	tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -C dist -cf - "$name" | gzip -n9 >"dist/$name.tar.gz"
	rm -r "$DIST"
done
rm -r dist/tools dist/common
cd dist
sha256sum -- * >SHA256SUMS
ls -l
