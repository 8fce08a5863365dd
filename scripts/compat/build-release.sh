#!/usr/bin/env bash
# Builds programs of a tag or commit once, and prints the directory that holds them.
# Usage: build-release.sh COMMIT [PROGRAM...]. The default is eunoe and eunoed.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
commit="$(git rev-parse --verify --quiet "$1^{commit}")" || { echo "this clone has no commit $1" >&2; exit 2; }
release="$EUNOE_CACHE/releases/$commit"
programs=("${@:2}")
[ $# -gt 1 ] || programs=(eunoe eunoed)

# Copies the compiled third-party crates of this checkout. Cargo reuses those that the release has in common.
# It identifies our own crates by relative path and timestamp, so it would take this checkout's for the release's.
copy_libraries() {
    [ -d "$CARGO_TARGET_DIR/debug/build" ] || return 0
    mkdir -p "$1"
    # Cargo's own lock keeps another build from changing the directory, which would make tar fail.
    flock "$CARGO_TARGET_DIR/debug/.cargo-build-lock" \
        tar -c -C "$CARGO_TARGET_DIR/debug" --format=posix --exclude='eunoe*' build | tar -x -C "$1"
}

if [ ! -x "$release/${programs[-1]}" ]; then
    rm -rf "$release/source"
    mkdir -p "$release/source"
    git archive "$commit" | tar -x -C "$release/source"
    copy_libraries "$release/source/target/debug"
    # With its own dev profile, the release would compile those libraries again.
    profile='/^\[profile\.dev\]/,/^\[profile\.release\]/{/^\[profile\.release\]/!'
    sed -i "${profile}d}" "$release/source/Cargo.toml"
    sed -n "${profile}p}" Cargo.toml >>"$release/source/Cargo.toml"
    (
        unset CARGO_TARGET_DIR
        export CARGO_INCREMENTAL=0
        if grep -qxF "version = \"$EUNOE_ROCKSDB_VERSION\"" "$release/source/Cargo.lock"; then
            # The release's own script would compile the same RocksDB. The selection is that of
            # scripts/build.sh, so that the libraries have the same features.
            scripts/setup.sh build && scripts/rocksdb/install.sh && cd "$release/source" &&
                cargo build --locked --workspace "${programs[@]/#/--bin=}" --examples
        else
            "$release/source/scripts/build.sh"
        fi
    ) >&2
    (cd "$release/source/target/debug" && mv "${programs[@]}" "$release")
    rm -rf "$release/source"
fi
echo "$release"
