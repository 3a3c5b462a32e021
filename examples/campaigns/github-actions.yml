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
        with:
          # The tests get no token. So all history is fetched now, for `only-changed`.
          persist-credentials: false
          fetch-depth: 0
      - uses: ./packaging/github-action
        with:
          archive: ${{ vars.QUORATE_ARCHIVE }}
          sha256: ${{ vars.QUORATE_SHA256 }}
          # Fresh seeds at night; fixed seeds for a pull request, if it changes a test.
          only-changed: true
          arguments: >-
            test ${{ github.event_name == 'schedule' && '--for 45m' || '--from 1 --runs 200' }}
            -- python3 -m unittest -v
