#!/usr/bin/env bash
# Simulates one cluster per seed: SEEDS (default 2000) seeds, starting at FIRST (default 1). Fails at the
# first violated guarantee and prints its seed. To trace that seed, run `FIRST=… SEEDS=1 scripts/test/sim.sh
# --trace`.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/setup.sh build
. scripts/env.sh
scripts/rocksdb/install.sh
exec cargo run --locked --release -p eunoe-sim -- --seeds "${SEEDS:-2000}" --first "${FIRST:-1}" "$@"
