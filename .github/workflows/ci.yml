name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    # The full run, and new advisories.
    - cron: "17 2 * * *"
    # Fuzzing.
    - cron: "17 5 * * 1"
  # For release.yml.
  workflow_call:
    inputs:
      release:
        type: boolean
        default: true
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # All steps of `.ci/run`, with `clients` and `api`, grouped into parallel jobs.
  steps:
    if: github.event.schedule != '17 5 * * 1'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: format workflows scripts dependencies repository clippy
          - steps: tests scale
          - steps: programs guides clients
          - steps: browser api
          - steps: containers
    steps:
      - uses: actions/checkout@v7
        with:
          # `scripts` reads in the history which files are new.
          fetch-depth: 0
      - uses: ./.github/actions/steps
        with:
          steps: ${{ matrix.steps }}
      - if: failure() && contains(matrix.steps, 'browser')
        uses: actions/upload-artifact@v7
        with:
          name: browser-traces
          path: tests/e2e/browser/results
          if-no-files-found: ignore
          overwrite: true
          retention-days: 14

  # The steps of `.ci/run --full` that a release depends on. They also run every night.
  release:
    if: inputs.release || github.event.schedule == '17 2 * * *'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade builds the previous release.
          fetch-depth: 0
      - uses: ./.github/actions/steps
        with:
          steps: upgrade release one_container

  # The rest of `.ci/run --full`. These steps have never run on Ubuntu, so a release does not depend on them.
  nightly:
    if: github.event.schedule == '17 2 * * *'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: full_size download destinations sources failover soak deploy applications install_from_git
          - steps: docs platforms tests_as_root aged model bench power_cut packet_loss pg_upgrade queue pods provider_sdks
    steps:
      - uses: actions/checkout@v7
        with:
          # `deploy` and `pods` install the previous release's chart.
          fetch-depth: 0
      - uses: ./.github/actions/steps
        with:
          steps: ${{ matrix.steps }}

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - run: .ci/run advisories

  # The README's test commands, every night. It has never run, so a release does not depend on it. Once it has passed,
  # begin its condition with `inputs.release ||`, and update docs/guides/install.md and the README.
  macos:
    if: github.event.schedule == '17 2 * * *'
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      - run: brew install postgresql@17
      - run: cargo --locked test-all --no-fail-fast

  fuzz:
    if: github.event.schedule == '17 5 * * 1'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - run: .ci/run fuzz
