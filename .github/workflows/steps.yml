# Runs steps of `.ci/run`, with a cache of their builds. The other workflows call it.
name: Steps

on:
  workflow_call:
    inputs:
      steps:
        description: The arguments of .ci/run
        type: string
        required: true
      cache:
        description: Jobs with the same name here build the same things
        type: string
        required: true
      seed:
        description: The value of QUORATE_SEED
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The scripts install the packages of Debian 12. But the step `test` runs on the runner itself: it makes mount
    # namespaces, and compares what works with and without Docker's seccomp profile. The step `docker` starts an
    # engine of its own.
    container:
      image: ${{ inputs.steps != 'test' && 'rust:1.95-bookworm' || '' }}
      options: --init ${{ inputs.steps == 'docker' && '--privileged' || '' }}
    env:
      QUORATE_BASE: ${{ github.ref == 'refs/heads/main' && github.event.before || '' }}
      QUORATE_PORCUPINE_DATA: target/porcupine/test_data
      QUORATE_SEED: ${{ inputs.seed }}
      STEPS: ${{ inputs.steps }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # The upgrade, the public API and the linters start from earlier releases.
          fetch-depth: 0
      - if: inputs.steps == 'test'
        run: rustup toolchain install 1.95 --profile minimal && rustup default 1.95
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: ${{ inputs.cache }}
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - uses: actions/checkout@v4
        if: contains(inputs.steps, 'public-histories')
        with:
          persist-credentials: false
          repository: anishathalye/porcupine
          ref: v1.3.1
          path: target/porcupine
      - uses: actions/setup-go@v5
        with:
          go-version-file: benches/peers/etcd/go.mod
          cache-dependency-path: tests/**/go.sum
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@v2
        if: contains(inputs.steps, 'book') || contains(inputs.steps, 'scripts') || contains(inputs.steps, 'test') || inputs.steps == 'docker'
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - if: inputs.steps != 'test'
        run: echo "$STEPS" | xargs .ci/run
      - if: inputs.steps == 'test'
        name: Run the tests as root, which a few of them need
        run: |
          trap 'sudo chown -R "$USER" target ~/.cargo' EXIT
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run test
      - name: Record what each step took
        if: always()
        run: sed 's/^/    /' target/ci/times.tsv >>"$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failures of ${{ inputs.steps }}
          path: |
            target/tmp/fuzz
            target/tmp/kill-nine-*
            target/tmp/madsim
            target/ci/sim
            target/ci/real-server
            target/ci/programs
            target/ci/postgres
            target/ci/antithesis/out
          if-no-files-found: ignore
