#!/usr/bin/env bash
# Prints the path of the previous release's binary. It is built once from this clone's history, and kept outside of the tree.
# With the argument "older" it prints the path of the newest release beside which a node must refuse to start.
set -euo pipefail
cd "$(dirname "$0")/../.."

commit=4466e14b # 0.9.0
[ "${1:-}" != older ] || commit=c3e342c8 # 0.7.0

binary=${XDG_CACHE_HOME:-$HOME/.cache}/millrace-dist/$commit-$(go env GOARCH)
if [ ! -x "$binary" ]; then
  git cat-file -e "$commit^{commit}" 2>/dev/null || { echo "commit $commit of the previous release is not in this clone" >&2; exit 1; }
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  git archive "$commit" | tar -x -C "$work"
  (cd "$work" && CGO_ENABLED=0 go build -tags=uring -trimpath -ldflags=-checklinkname=0 -o millrace ./tools/millrace)
  mkdir -p "$(dirname "$binary")"
  mv "$work/millrace" "$binary"
fi
echo "$binary"
