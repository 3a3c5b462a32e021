# Runs a project's tests under quorate; docs/guides/ci.md explains it. Save it as .github/workflows/quorate.yml.
name: quorate

on:
  pull_request:
  schedule:
    - cron: "23 3 * * *"

permissions:
  contents: read

jobs:
  simulate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4

      - id: cache
        uses: actions/cache/restore@v4
        with:
          path: ~/.cargo/bin/quorate
          key: quorate-${{ vars.QUORATE_REV }}
      - name: Build quorate
        if: steps.cache.outputs.cache-hit != 'true'
        run: >
          cargo install quorate-cli --locked --no-default-features
          --git '${{ vars.QUORATE_GIT }}' --rev '${{ vars.QUORATE_REV }}'
      # Saved here, so that a failing test does not cost another build.
      - uses: actions/cache/save@v4
        if: steps.cache.outputs.cache-hit != 'true'
        with:
          path: ~/.cargo/bin/quorate
          key: quorate-${{ vars.QUORATE_REV }}

      - name: Fixed seeds
        if: github.event_name == 'pull_request'
        run: quorate test --from 1 --seeds 200 --junit report.xml -- python3 -m unittest -v
      - name: Fresh seeds
        if: github.event_name == 'schedule'
        run: quorate test --for 45m --junit report.xml -- python3 -m unittest -v

      - name: Pack the failures
        if: failure()
        run: |
          for repro in out/*/repro.toml; do
            quorate pack --env PATH --env HOME --env LANG "$repro"
          done
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: quorate-failures
          path: |
            out
            report.xml
