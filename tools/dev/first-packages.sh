#!/usr/bin/env bash
# Prints the packages whose short tests make test runs, or with --others those that it leaves to make check. make test takes the
# product's packages whose tests start no cluster, and tools/test/lint. Both steps run a part of broker and broker/e2e, so neither list has those.
set -euo pipefail
"${GO:-go}" list -f '{{.ImportPath}} {{.Imports}} {{.TestImports}} {{.XTestImports}}' ./... | awk -v others="${1:+1}" '
  $1 == "millrace/broker" || $1 == "millrace/broker/e2e" { next }
  { first = $1 == "millrace/tools/test/lint" || $1 !~ /^millrace\/(tools|perf|internal\/testkit)\// && $0 !~ /testkit\/testcluster/ }
  first != (others == 1) { print $1 }' | xargs
