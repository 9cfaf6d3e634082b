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
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x # go.mod would select 1.27.0, without the later fixes
          check-latest: true
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3 # .ci/run installs SeaweedFS with it
      - name: Run all checks as root, which mounts and network namespaces need
        run: |
          sudo git config --system --add safe.directory "$PWD"
          # setup-go restores and saves the runner user's caches, so root uses those and gives them back.
          builds=$(go env GOCACHE) modules=$(go env GOMODCACHE)
          mkdir -p "$builds" "$modules"
          trap 'sudo chown -R "$(id -u):$(id -g)" "$builds" "$modules"' EXIT
          sudo env PATH="$PATH" JAVA_HOME="$JAVA_HOME" GOCACHE="$builds" GOMODCACHE="$modules" .ci/run
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs
          path: bin/logs
