# The seeds of a commit's checks are fixed, so that they pass or fail for everybody alike. Fresh seeds run here.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  # A change of the core or the simulator does not wait for the night.
  push:
    branches: [main]
    paths:
      - crates/base/**/src/**
      - crates/checker/**/src/**
      - crates/engine/**/src/**
      - crates/history/**/src/**
      - crates/sim/**/src/**
      - crates/store/auth/**/src/**
      - crates/store/member/**/src/**
      - crates/store/mvcc/**/src/**
      - crates/store/proto/**/src/**
      - crates/store/raft/**/src/**
      - crates/store/server/**/src/**
      - crates/store/wal/**/src/**
      - crates/vfs/**/src/**
      - sim-scenarios/*.toml
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fresh-seeds:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { cache: runner, steps: test }
          - { cache: tests, steps: kill-nine }
          - { cache: full-size, steps: full-size }
          - { cache: canaries, steps: programs real-server antithesis postgres }
    uses: ./.github/workflows/steps.yml
    with:
      steps: ${{ matrix.steps }}
      cache: ${{ matrix.cache }}
      seed: random

  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@v2
      - run: cargo run --locked --release -- sim --for 90m
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failing schedules
          path: out

  madsim:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@v2
      - run: QUORATE_SEED=random .ci/madsim 2000
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failing histories of the server
          path: target/tmp/madsim
