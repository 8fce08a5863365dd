#!/usr/bin/env bash
# Checks that what the manual of the last release (compat/RELEASE) shows still works, and that stored data opens.
#   check.sh quick       the protocol, the names in the manual and its Rust program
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
quickstart=sdk/conformance/rust/src/bin/released_quickstart.rs
trap 'rm -rf "$released" "$quickstart"' EXIT
git archive "$commit" buf.yaml proto | tar -x -C "$released"
scripts/tools/buf.sh breaking --against "$released"
echo "the protocol is compatible with ${commit:0:7}"

python3 -B scripts/compat/documented_names.py "$commit"

# The guide's Rust program, as the release showed it. The selection is that of scripts/build.sh, whose crates are reused.
git show "$commit:${quickstart/released_/}" >"$quickstart"
cargo build --locked --workspace --bin released_quickstart --examples
rm "$quickstart"
echo "the Rust quickstart of ${commit:0:7} compiles"

[ "$mode" != quick ] || exit 0
EUNOE_RELEASE="$(scripts/compat/build-release.sh "$commit")"
export EUNOE_RELEASE
tests=(compat::)
if [ "$mode" = baseline ]; then
    tests+=(--skip compat::releases::version_)
else
    for file in compat/*_RELEASE; do
        programs="$(scripts/compat/build-release.sh "$(cat "$file")")"
        export "EUNOE_${file#compat/}=$programs"
    done
fi
EUNOE_TESTS=all scripts/test.sh --test black_box -- "${tests[@]}"
