name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # Together with the job `dist` these are `.ci/run --all`, and a test holds that. The first four are the gate.
  steps:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { cache: lints, steps: fmt lock-files clippy docs book scripts }
          - { cache: runner, steps: test }
          - { cache: tests, steps: sim repository manual }
          - { cache: madsim, steps: madsim madsim-lints }
          - { cache: workbench, steps: workbench all-scripts rust-version mac arm }
          - { cache: full-size, steps: full-size }
          - { cache: tests, steps: built-in-engine public-histories kill-nine upgrade packages schemas test-runners crash-checks containers }
          - { cache: tests, steps: etcd-reads-our-logs etcd-compacts-our-snapshots etcd-asks-our-server }
          - { cache: canaries, steps: canaries mutants models debug-equals-release }
          - { cache: canaries, steps: guests }
          - { cache: canaries, steps: docker }
          - { cache: canaries, steps: fixed-examples etcd-meets-delays }
          - { cache: canaries, steps: programs antithesis postgres pages }
          - { cache: canaries, steps: real-server }
          - { cache: api, steps: api }
          - { cache: peers, steps: peers }
    uses: ./.github/workflows/steps.yml
    with:
      steps: ${{ matrix.steps }}
      cache: ${{ matrix.cache }}

  readme:
    name: the README on ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo run -- sim --from 1
      - run: cargo test --no-fail-fast
      - name: From a failing seed to its history
        run: |
          finds_failure() {
            local status=0
            "$@" || status=$?
            test "$status" = 1
          }
          finds_failure cargo run -- sim power-loss --mistake stale-read --from 1
          finds_failure cargo run -- replay power-loss --mistake stale-read --seed 1
          jq --exit-status -c 'select(.id == 8 or .id == 9)' out/power-loss+stale-read-1/history.jsonl

  # A release ships the files that this job has tested.
  dist:
    name: the packages, as an ordinary user
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the tools, and the glibc whose source is still to be had
        run: |
          sudo sed -i 's/^Types: deb$/Types: deb deb-src/' /etc/apt/sources.list.d/ubuntu.sources
          sudo apt-get update
          sudo apt-get install --yes bubblewrap busybox-static fakeroot libc6-dev musl-tools
          rustup toolchain install 1.95 --profile minimal
          rustup default 1.95
      - name: Let bubblewrap make the root with BusyBox
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: Swatinem/rust-cache@v2
        if: github.ref_type != 'tag'
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: .ci/run dist

      - name: Find a race in a default container
        run: |
          docker build -f examples/campaigns/Dockerfile -t quorate --target with-project \
            --build-context project=tests/dist --build-arg BASE=python:3.12-slim target/packages
          docker run --rm --pull never quorate test --from 1 --runs 500 -- python3 race.py | tee report.txt
          grep 'connected twice' report.txt
      - id: archive
        run: awk '/tar.gz$/ { print "sha256=" $1; print "name=" $2 }' target/packages/SHA256SUMS >>"$GITHUB_OUTPUT"
      - name: Find it with the action
        id: action
        uses: ./packaging/github-action
        continue-on-error: true
        with:
          archive: target/packages/${{ steps.archive.outputs.name }}
          sha256: ${{ steps.archive.outputs.sha256 }}
          working-directory: tests/dist
          arguments: test --from 1 --runs 500 -- python3 race.py
          artifact-name: planted-race
      - uses: actions/download-artifact@v4
        with:
          name: planted-race
          path: planted-race
      - name: Replay the action's artifact
        env:
          EXIT_CODE: ${{ steps.action.outputs.exit-code }}
        run: |
          test "$EXIT_CODE" = 1
          quorate replay planted-race/*/repro.tar.gz | grep -E 'trace +the same'

      - name: Add the source of glibc, which its license requires beside a static binary
        working-directory: target/packages
        run: |
          apt-get source --download-only "$(dpkg-deb --field ./*.deb Built-Using | tr -d ' ()')"
          tar --create --remove-files --file glibc-source.tar glibc_*
          sha256sum glibc-source.tar >>SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/packages
          retention-days: 7
