#!/usr/bin/env bash
# Real nodes on machines of their own, half of the load that they take, and one thing after another that goes wrong, for
# EUNOE_SOAK_MINUTES (30) or until something is lost. EUNOE_SEED=… makes the same choices again, EUNOE_BENCH_PLOTS=… is a folder for
# the picture. Needs root: networks are made.
set -euo pipefail
cd "$(dirname "$0")/.."
export EUNOE_SOAK_MINUTES="${EUNOE_SOAK_MINUTES:-30}"
[[ "$EUNOE_SOAK_MINUTES" =~ ^[1-9][0-9]*$ ]] || { echo "EUNOE_SOAK_MINUTES is a number of minutes, 1 or more" >&2; exit 2; }
# Tests run in the folder of their package.
[ -z "${EUNOE_BENCH_PLOTS:-}" ] || EUNOE_BENCH_PLOTS="$(realpath -m "$EUNOE_BENCH_PLOTS")"
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb.sh
scripts/build.sh
cargo test --locked -q --workspace --test black_box soak:: -- --include-ignored --nocapture
