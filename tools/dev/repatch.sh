#!/usr/bin/env bash
# Stores the uncommitted changes of the product's Go files as the patch of the negative controls, and takes them out of the tree.
set -euo pipefail
cd "$(dirname "$0")/../.."
patch=internal/disabledrules/controls.patch
product=('*.go' ':!*_test.go')

if git diff --quiet HEAD -- internal/disabledrules/disable.go; then
  echo "$patch is not applied: run git apply --3way $patch first" >&2
  exit 1
fi
git diff --check HEAD -- "${product[@]}" # refuses the markers of a conflict
# One line of context lets the code nearby change.
git diff-index --patch --unified=1 --output="$patch" HEAD -- "${product[@]}"
git restore --staged --worktree -- "${product[@]}"
