#!/usr/bin/env bash
# Builds eunoed and eunoe of a tag or commit once, and prints the directory that holds them.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
commit="$(git rev-parse --verify --quiet "$1^{commit}")" || { echo "this clone has no commit $1" >&2; exit 2; }
release="$EUNOE_CACHE/releases/$commit"
if [ ! -x "$release/eunoed" ]; then
    rm -rf "$release"
    mkdir -p "$release/source"
    git archive "$commit" | tar -x -C "$release/source"
    (
        unset CARGO_TARGET_DIR
        # These only shorten the build.
        export CARGO_PROFILE_DEV_LTO=off CARGO_INCREMENTAL=0
        if grep -qxF "version = \"$EUNOE_ROCKSDB_VERSION\"" "$release/source/Cargo.lock"; then
            # The release's own script would compile the same RocksDB.
            scripts/setup.sh build && scripts/rocksdb.sh && cd "$release/source" &&
                cargo build --locked -p eunoe-server -p eunoe-cli --bin eunoed --bin eunoe
        else
            "$release/source/scripts/build.sh"
        fi
    ) >&2
    mv "$release/source/target/debug/"{eunoe,eunoed} "$release"
    rm -rf "$release/source"
fi
echo "$release"
