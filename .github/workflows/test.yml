name: test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    # This release of Ubuntu has redis-server 7.0, with which the tests compare replies.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part: [test, check-processes, check-race, check-lint]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The tests of upgrades build earlier releases.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run ${{ matrix.part }}
      # Only root can make the machines on which the commands of the manual run and the packages are installed.
      - if: matrix.part == 'check-processes'
        run: >-
          REDOUBT_BIN="$PWD/bin/redoubt-under-test" go test -exec "sudo --preserve-env=REDOUBT_BIN env PATH=$PATH"
          -run '^Test(Page|Packages)' ./integration/manual/...
