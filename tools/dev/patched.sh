#!/usr/bin/env bash
# Runs a go command with the patch of the negative controls laid over the tree, which stays as it is: patched.sh COMMAND...
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
patch=$root/internal/disabledrules/controls.patch
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mapfile -t files < <(sed -n 's|^+++ b/||p' "$patch")
(cd "$root" && cp --parents "${files[@]}" "$work")
# Inside of a repository, git would skip the patch's paths. Without --unidiff-zero, a change near the first line must stay there.
GIT_DIR=$work/none git -C "$work" apply --unidiff-zero "$patch" ||
  { echo "$patch does not fit these files any more: docs/internals/testing.md says how to refit it" >&2; exit 1; }
replaced=$(for file in "${files[@]}"; do echo "\"$root/$file\": \"$work/$file\""; done | paste -sd,)
echo "{\"Replace\": {$replaced}}" >"$work/overlay.json"
GOFLAGS="${GOFLAGS:-} -overlay=$work/overlay.json" "$@"
