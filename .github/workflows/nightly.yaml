name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      duration:
        description: About how long to run, such as 1h or 90m
        default: 2h

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x # go.mod would select 1.27.0, without the later fixes
          check-latest: true
      - run: make nightly DURATION="$LENGTH"
        env:
          LENGTH: ${{ inputs.duration || '2h' }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-and-inputs
          path: |
            bin/logs
            **/testdata/fuzz
