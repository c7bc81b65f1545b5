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
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # Newer Redis and Valkey servers, an S3 server and Kubernetes come from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Only root can cut power and links. Git refuses a clone of another user unless it is told to trust it.
      - run: |
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE/.git"
          sudo --preserve-env env "PATH=$PATH" make test-full TEST_LIMIT=2h

  # Releases are built for these platforms too.
  platforms:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      - run: .ci/run test

  vulncheck:
    uses: ./.github/workflows/vulncheck.yml

  mutate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      - run: make mutate PART="$PART"
        env:
          PART: ${{ matrix.part }}/${{ strategy.job-total }}

  # Each part goes on where it ended the night before.
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/cache/restore@v5
        with:
          path: .cache/soak
          key: soak-${{ matrix.part }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-${{ matrix.part }}-
      # Only root can cut power and links.
      - run: |
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          sudo --preserve-env env "PATH=$PATH" make test-deps soak MINUTES=120 PART="$PART"
        env:
          PART: ${{ matrix.part }}/${{ strategy.job-total }}
      - uses: actions/cache/save@v5
        if: always()
        with:
          path: .cache/soak
          key: soak-${{ matrix.part }}-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: soak-${{ matrix.part }}
          path: .cache/soak
          include-hidden-files: true
