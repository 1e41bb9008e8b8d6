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
      full:
        type: boolean
        default: true
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # All steps of `.ci/run`, grouped into parallel jobs.
  steps:
    if: github.event.schedule != '17 5 * * 1'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: format workflows dependencies lint
          - steps: tests scale
          - steps: programs guides clients
          - steps: browser api
          - steps: containers
    steps:
      - uses: actions/checkout@v4
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.steps }}
      - run: sudo --preserve-env=PATH,HOME,CI .ci/run packages ${{ matrix.steps }}

  # What `.ci/run --full` adds: every night, and before a release.
  full:
    if: inputs.full || github.event.schedule == '17 2 * * *'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: full_size download destinations sources failover soak deploy release
          - steps: docs platforms postgres18 aged model bench power_cut packet_loss pg_upgrade queue one_container upgrade pods provider_sdks
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade builds the previous release.
          fetch-depth: 0
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.steps }}
      - run: sudo --preserve-env=PATH,HOME,CI .ci/run packages ${{ matrix.steps }}

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run advisories

  # The README's test command, every night. It has never run, so a release does not depend on it. Once it has passed,
  # begin its condition with `inputs.full ||`, and update shared/docs/guides/install.md and the README.
  macos:
    if: github.event.schedule == '17 2 * * *'
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: rustup update stable --no-self-update && rustup default stable
      - uses: Swatinem/rust-cache@v2
      - run: brew install postgresql@17
      - run: cargo test --locked --workspace --no-fail-fast

  fuzz:
    if: github.event.schedule == '17 5 * * 1'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run fuzz
