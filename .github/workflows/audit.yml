# Advisories appear without any change of ours, so this is no part of the gate.
name: Audit

on:
  schedule:
    - cron: "43 4 * * 1"
  pull_request:
    paths: [Cargo.lock]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    name: the dependencies that we ship, against RustSec's advisories
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-audit
      - run: cargo audit
