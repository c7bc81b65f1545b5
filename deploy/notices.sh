#!/usr/bin/env bash
# Prints the licenses and notices of all code that the program links on a platform: deploy/notices.sh OS ARCH
# It fails if a license is unknown, or is not among those that the packages declare.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

GO_LICENSES=github.com/google/go-licenses/v2@v2.0.1

GO=${GO:-go}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
GOBIN=$work $GO install "$GO_LICENSES"

# go-licenses runs the go in PATH, and recognizes the standard library by GOROOT.
GOROOT=$($GO env GOROOT)
export GOROOT PATH=$GOROOT/bin:$PATH GOOS=$1 GOARCH=$2 CGO_ENABLED=0 LC_ALL=C

# Its log is shown only on failure, because it warns of every package that has assembly code.
licenses() {
	if ! "$work/go-licenses" "$@" --ignore "$(go list -m)" ./cmd/redoubt 2>"$work/log"; then
		cat "$work/log" >&2
		exit 1
	fi
}
declared=$(sed -n 's/^license: //p' deploy/package/nfpm.yaml)
licenses check --allowed_licenses "${declared// AND /,}"
licenses save --save_path "$work/saved"

cat <<-END
	Redoubt's own code is under the Apache License 2.0. The program also contains Go's
	runtime and standard library, tables from the Unicode Character Database, and the modules
	below. Their licenses and notices follow.

	The modules are unmodified. The source code of each, including those under the Mozilla
	Public License 2.0, is available under its license with "go mod download MODULE@VERSION".

END
go list -deps -f '{{with .Module}}{{if not .Main}}  {{.Path}}@{{.Version}}{{end}}{{end}}' ./cmd/redoubt | sort -u

section() {
	printf '\n\n======== %s ========\n\n' "$1"
	cat "$2"
}
# Distributions move the license out of GOROOT. The Go project's modules have the same text.
section "Go's runtime and standard library" "$(go list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE"
section "The Unicode Character Database" fsm/internal/stable/unicode15/LICENSE.unicode

# For a module under the MPL, go-licenses saves the whole source.
cd "$work/saved"
find . -type f | grep -iE '/((un)?licen[sc]e|copying|notice)[^/]*$' | sort | while read -r file; do
	section "${file#./}" "$file"
done
