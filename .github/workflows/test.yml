# This workflow passes actionlint, but has not run on a host. See "CI" in tests/README.md.
name: test

on:
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  quick:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:13
      options: --init
    steps:
      - run: apt-get update && apt-get install -y make curl sqlite3 git ca-certificates
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make test

  weekly:
    if: github.event_name != 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, make test-release PARTS="seeds fuzz asan tsan", make test-soak]
        image: ["debian:13"]
        include:
          - command: make test-release PARTS="sqlite archives pgo"
            image: debian:12 # the archives need its glibc
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: ${{ matrix.image }}
      options: --init --privileged # tests create namespaces and mount loop devices
    steps:
      - run: apt-get update && apt-get install -y make curl sqlite3 git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: "25"
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: ${{ matrix.command }}
