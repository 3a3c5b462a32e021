name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The scripts install the packages of Debian 12, and `quorate run` needs ptrace and `personality`.
    container:
      image: rust:1.95-bookworm
      options: --init --security-opt seccomp=unconfined
    env:
      QUORATE_PORCUPINE_DATA: target/porcupine/test_data
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade, the public API and the linters start from earlier releases.
          fetch-depth: 0
      - uses: actions/checkout@v4
        with:
          repository: anishathalye/porcupine
          ref: v1.3.1
          path: target/porcupine
      - uses: actions/setup-go@v5
        with:
          go-version-file: benches/peers/etcd/go.mod
          cache: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: .ci/run

  rust-version:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - name: Check with the oldest Rust that Cargo.toml allows
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal
          cargo "+$version" check --locked --workspace --all-targets
