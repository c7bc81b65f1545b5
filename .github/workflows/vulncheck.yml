name: vulncheck

on:
  workflow_call:

permissions:
  contents: read

jobs:
  vulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod names the oldest release that works, which lacks the security fixes.
          check-latest: true
      - run: make vulncheck
