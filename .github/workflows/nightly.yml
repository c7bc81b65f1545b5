name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-full:
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The tests of upgrades build the earlier releases.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      # Newer Redis and Valkey servers, an S3 server and Kubernetes come from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # Only root can cut power and links. Git refuses a clone of another user unless it is told to trust it.
      - run: |
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          sudo --preserve-env env "PATH=$PATH" make test-full TEST_LIMIT=2h

  vulncheck:
    uses: ./.github/workflows/vulncheck.yml

  # A job may run for six hours, so each proof of make soak has its own.
  proofs:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(sed -n 's/^PROOFS += //p' Makefile | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  soak:
    needs: proofs
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        proof: ${{ fromJSON(needs.proofs.outputs.names) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      # Only root can cut power and links.
      - run: sudo --preserve-env env "PATH=$PATH" make test-deps soak PROOFS="$PROOF"
        env:
          PROOF: ${{ matrix.proof }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: soak-${{ matrix.proof }}
          path: bin/soak
