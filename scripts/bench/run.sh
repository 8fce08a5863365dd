#!/usr/bin/env bash
# Runs the benchmarks in an optimised build. The first argument selects one (such as `end_to_end`), which
# receives the other arguments. Results are also written as JSON, to one file per set of arguments.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/setup.sh
export EUNOE_ROCKSDB=source
. scripts/env.sh
scripts/rocksdb/install.sh
# Build and measure this checkout, unless EUNOE_BENCH_BIN names other binaries.
[ -n "${EUNOE_BENCH_BIN:-}" ] || cargo build --release --locked -p eunoe-server -p eunoe-cli --bins
export EUNOE_BENCH_PLOTS="${EUNOE_BENCH_PLOTS:-$CARGO_TARGET_DIR/plots}"
figures="${*:-end_to_end}"
export EUNOE_BENCH_JSON="${EUNOE_BENCH_JSON:-$CARGO_TARGET_DIR/${figures// /-}.json}"
# It shares the live chat with the comparison, but needs no other servers.
[ "${1:-}" != scale ] || set -- peers scale
if [ $# -gt 0 ]; then
    name=$1
    shift
    exec cargo bench --locked -p eunoe-benches --features peers --bench "$name" -- "$@"
fi
# The comparison with other systems needs their servers: see scripts/bench/peers.sh.
exec cargo bench --locked -p eunoe-benches --features peers --bench end_to_end
