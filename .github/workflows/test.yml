# CONTRIBUTING.md describes what these jobs run.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1" # weekly, because daily runs would use nearly all free minutes of a private repository
  workflow_dispatch:

permissions:
  contents: read

env:
  GO_VERSION: 1.27.x # the latest patch release; go.mod names the oldest one

jobs:
  test:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90 # the first run has no cache, which is saved only after a success
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: sudo --preserve-env=HOME,CI env "PATH=$PATH" .ci/run

  # gonode has not been tested on these systems, so this job neither runs for a push nor fails the workflow.
  platforms:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    continue-on-error: true
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - if: runner.os == 'macOS'
        run: brew install erlang && GONODE_TEST=quick make test
      - if: runner.os == 'Windows'
        run: go test ./etf ./dist/... ./epmd ./node

  # Debian has no packages of these releases, so integration/otp.sh can't install them. `make test` uses the Erlang in PATH.
  otp:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        otp: ["26", "28"]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: erlef/setup-beam@v1
        with:
          otp-version: ${{ matrix.otp }}
      - name: Check that the tests won't fall back to another release
        run: test "$(integration/otp.sh --any)" = ${{ matrix.otp }}
      - run: GONODE_TEST=quick make test

  test-all:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 330 # about twice what it takes on two cores; GitHub allows 360
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ env.GO_VERSION }}
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: sudo --preserve-env=HOME env "PATH=$PATH" make test-all
