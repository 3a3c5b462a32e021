name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # Together these are `.ci/run --all`, and a test holds that. The first two are the gate.
  steps:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { cache: lints, steps: fmt lock-files clippy docs book scripts }
          - { cache: tests, steps: test sim manual }
          - { cache: workbench, steps: workbench all-scripts rust-version mac arm }
          - { cache: full-size, steps: full-size }
          - { cache: tests, steps: public-histories kill-nine upgrade packages schemas test-runners containers }
          - { cache: tests, steps: etcd-reads-our-logs etcd-compacts-our-snapshots etcd-asks-our-server }
          - { cache: canaries, steps: canaries mutants models debug-equals-release }
          - { cache: canaries, steps: programs antithesis postgres dist pages }
          - { cache: canaries, steps: guests }
          - { cache: peers, steps: peers }
    uses: ./.github/workflows/steps.yml
    with:
      steps: ${{ matrix.steps }}
      cache: ${{ matrix.cache }}
