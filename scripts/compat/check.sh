#!/usr/bin/env bash
# Checks that programs and data of the last release (compat/RELEASE) still work.
#   check.sh quick       the protocol and the public Rust items
#   check.sh baseline    also the release's own programs and data
#   check.sh             also the data of the earlier releases (compat/*_RELEASE)
# The first run that needs a release builds it.
set -euo pipefail
mode="${1:-}"
case "$mode" in
    quick | baseline | "") ;;
    *) echo "usage: check.sh [quick | baseline]" >&2; exit 2 ;;
esac
cd "$(dirname "$0")/../.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb/install.sh
commit="$(cat compat/RELEASE)"

released="$(mktemp -d)"
trap 'rm -rf "$released"' EXIT
git archive "$commit" buf.yaml proto | tar -x -C "$released"
scripts/tools/buf.sh breaking --against "$released"
echo "the protocol is compatible with ${commit:0:7}"

# Compiles eunoe-compat. `--workspace --examples` selects the features of the tests, so their crates are reused.
cargo build --locked --workspace --lib --examples
echo "the public items of ${commit:0:7} compile"

[ "$mode" != quick ] || exit 0
EUNOE_RELEASE="$(scripts/compat/build-release.sh "$commit")"
export EUNOE_RELEASE
tests=(compat::)
if [ "$mode" = baseline ]; then
    tests+=(--skip compat::oldest:: --skip compat::version_)
else
    for file in compat/*_RELEASE; do
        programs="$(scripts/compat/build-release.sh "$(cat "$file")")"
        export "EUNOE_${file#compat/}=$programs"
    done
fi
EUNOE_TESTS=all scripts/test.sh --test black_box -- "${tests[@]}"
