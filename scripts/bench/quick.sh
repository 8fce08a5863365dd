#!/usr/bin/env bash
# Measures the nodes' CPU time for each message of the live chat, at one rate. The first build is kept, and the
# argument `compare` measures it before the current one. Delete $CARGO_TARGET_DIR/quick-first to keep another.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/build.sh
. scripts/env.sh
cargo build --locked --profile quick -p eunoe-server --bin eunoed
first="$CARGO_TARGET_DIR/quick-first/eunoed"
programs=("$CARGO_TARGET_DIR/quick/eunoed")
[ -f "$first" ] || install -D "${programs[0]}" "$first"
[ "${1:-}" != compare ] || programs=("$first" "${programs[@]}")
# Only the nodes are measured, so the load generator shares the tests' build.
exec cargo test --locked --workspace --features eunoe-benches/peers --bench peers -- quick "${programs[@]}"
