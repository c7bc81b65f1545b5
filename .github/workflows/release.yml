name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  vulncheck:
    uses: ./.github/workflows/vulncheck.yml

  publish:
    needs: [test, vulncheck]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
      # These two sign and store the provenance.
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Go reads the tag, so that the program names no commit.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
          cache: false
      - uses: azure/setup-helm@v5
      - uses: docker/setup-qemu-action@v3 # The development image installs packages for each platform.
      - uses: docker/setup-buildx-action@v4

      - name: Check that the tag is the source's number
        run: |
          number=$(scripts/version.sh)
          if [ "$GITHUB_REF_NAME" != "v$number" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but cmd/redoubt/version.go says $number"
            exit 1
          fi
          {
            echo "NUMBER=$number"
            echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}"
            echo "CHARTS=oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          } >>"$GITHUB_ENV"

      - name: Build the packages
        run: make release

      # The published chart names the published image. It is edited in a copy, which keeps the source clean for Go.
      - name: Package the chart
        run: |
          cp -RL deploy/helm/redoubt "$RUNNER_TEMP/chart"
          yq -i '.image.repository = strenv(IMAGE)' "$RUNNER_TEMP/chart/values.yaml"
          helm package "$RUNNER_TEMP/chart" --destination dist
          cd dist
          sha256sum "redoubt-$NUMBER.tgz" >>SHA256SUMS

      - name: Attest where the packages and the chart were built
        uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: dist/SHA256SUMS

      - name: Publish the image and the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker buildx build --file deploy/docker/Dockerfile --platform linux/amd64,linux/arm64 \
            --label "org.opencontainers.image.version=$NUMBER" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --tag "$IMAGE:$NUMBER" --metadata-file "$RUNNER_TEMP/image.json" --push .
          echo "DIGEST=$(jq -r '."containerimage.digest"' "$RUNNER_TEMP/image.json")" >>"$GITHUB_ENV"
          helm push "dist/redoubt-$NUMBER.tgz" "$CHARTS"

      - name: Attest where the image was built
        uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ env.DIGEST }}
          push-to-registry: true

      - name: Publish the development image
        run: |
          docker buildx build --file deploy/docker/Dockerfile --target development --platform linux/amd64,linux/arm64 \
            --label "org.opencontainers.image.version=$NUMBER" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --tag "$IMAGE:$NUMBER-dev" --metadata-file "$RUNNER_TEMP/image.json" --push .
          echo "DIGEST=$(jq -r '."containerimage.digest"' "$RUNNER_TEMP/image.json")" >>"$GITHUB_ENV"

      - name: Attest where the development image was built
        uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ env.DIGEST }}
          push-to-registry: true

      - name: Publish the packages, with the changelog's section
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v title="## $NUMBER" '/^## / { inside = $0 == title; next } inside' CHANGELOG.md |
            sed "s,](docs/,]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/,g" >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "$NUMBER" --notes-file "$RUNNER_TEMP/notes.md"
