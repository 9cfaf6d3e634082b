name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2 # .ci/run installs SeaweedFS with it
      - name: Run all checks as root, which mounts and network namespaces need
        run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo env PATH="$PATH" .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: bin/logs
