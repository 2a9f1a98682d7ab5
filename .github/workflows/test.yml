# Tests every pull request and every push to main, and main each night with fresh seeds. release.yml runs the same jobs before it publishes.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # GitHub sets CI=true, so a missing tool fails its test.
  linux:
    name: Linux, Node.js 24, all tests
    runs-on: ubuntu-24.04
    # The nightly run has all rounds and cases. So has a release, but with the usual seed.
    timeout-minutes: ${{ (github.event_name == 'schedule' || github.ref_type == 'tag') && 180 || 90 }}
    env:
      NIGHTLY: ${{ github.event_name == 'schedule' || github.ref_type == 'tag' }}
      TEST_SEED: ${{ github.ref_type == 'tag' && '1000000' || '' }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          check-latest: true
      # Go builds etcd 3.7, which brings etcd-io/raft's test cases. Go, Python and Java run etcd's clients.
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "17"
      - name: Get micromamba, with which `make test-all` installs its tools
        run: |
          "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/conda" --override-channels --channel conda-forge micromamba
          mkdir "$RUNNER_TEMP/bin"
          ln -s "$RUNNER_TEMP/conda/bin/micromamba" "$RUNNER_TEMP/bin/"
          echo "$RUNNER_TEMP/bin" >> "$GITHUB_PATH"
      - name: Allow user namespaces, which Chromium and the tests of mounts and networks need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make --no-print-directory test-all

  other-nodes:
    name: Linux, Node.js ${{ matrix.node }}, quick tests and those of Node's internals
    strategy:
      fail-fast: false
      matrix:
        node: [20, 22, 26]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
          check-latest: true
      - name: Allow user namespaces, which the tests of mounts and networks need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: sh tools/install-test-tools.sh debian
      - run: npm test -- --each-node
        env:
          NIGHTLY: ${{ github.event_name == 'schedule' }}

  # These systems need only Node.js: no make, no shell script and no other program.
  portable:
    name: ${{ matrix.system }}, Node.js ${{ matrix.node }}, portable tests
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
        node: [22, 24, 26]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
          check-latest: true
      - run: npm test -- --portable
        shell: bash
      # On Windows, `npm test` runs only portable tests.
      - run: npm test
        if: runner.os == 'macOS'
      - run: npm run package

  # A release must find a broken image on either CPU here, before npm has published the version for good.
  image:
    name: container image, ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: .github/build-image.sh quorate quorate
      - run: .github/build-image.sh etcd quorate-etcd
