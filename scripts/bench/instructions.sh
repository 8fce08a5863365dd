#!/usr/bin/env bash
# Counts the instructions of each step on the message path, and fails if a step exceeds its limit. Uses the
# tests' build settings, so that no crate is recompiled. The argument `instructions` or `stages` selects one benchmark.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb/install.sh
# The harness and its Valgrind runner must have the same version. The runner only starts Valgrind and reads its
# output, so it is not optimised.
version="$(sed -n '/^name = "gungraun"$/{n;s/^version = "\(.*\)"$/\1/p}' Cargo.lock)"
kept="$EUNOE_CACHE/gungraun-$version"
[ -x "$kept/bin/gungraun-runner" ] ||
    CARGO_TARGET_DIR="$kept/build" CARGO_PROFILE_DEV_DEBUG=false \
        cargo install --debug --locked --quiet --root "$kept" --version "$version" gungraun-runner
rm -rf "$kept/build"
[ $# -gt 0 ] || set -- instructions stages
scripts/build.sh
for name; do
    GUNGRAUN_RUNNER="$kept/bin/gungraun-runner" cargo bench --locked --workspace --profile dev --bench "$name"
done
