#!/usr/bin/env bash
# Builds eunoed and eunoe with the tests' profile and features, so that `make test` recompiles no crate.
# Arguments select further targets.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh build
. scripts/env.sh
scripts/rocksdb/install.sh
scripts/prune-cache.sh
# Cargo enables the features of dev-dependencies only if the command selects tests, benchmarks or examples.
cargo build --locked --workspace --bin eunoed --bin eunoe --examples "$@"
