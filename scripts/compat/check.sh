#!/usr/bin/env bash
# Checks that programs and data of the last release (compat/RELEASE) still work.
#   check.sh quick    the protocol and the public Rust items
#   check.sh          also the release's own programs and data; the first run builds the release
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb.sh
commit="$(cat compat/RELEASE)"

released="$(mktemp -d)"
trap 'rm -rf "$released"' EXIT
git archive "$commit" buf.yaml proto | tar -x -C "$released"
scripts/tools/buf.sh breaking --against "$released"
echo "the protocol is compatible with ${commit:0:7}"

# Compiles eunoe-compat. `--workspace --examples` selects the features of the tests, so their crates are reused.
cargo build --locked --workspace --lib --examples
echo "the public items of ${commit:0:7} compile"

[ "${1:-}" != quick ] || exit 0
EUNOE_RELEASE="$(scripts/compat/build-release.sh "$commit")"
export EUNOE_RELEASE
scripts/build.sh
cargo test --locked --workspace --test black_box compat:: -- --include-ignored
