#!/usr/bin/env bash
# Builds eunoed and eunoe with the profile and the features of the tests, so that `make test` compiles no crate again.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh build
. scripts/env.sh
scripts/rocksdb.sh
scripts/prune-cache.sh
# Cargo enables the features that dev-dependencies ask for only if the command selects tests, benchmarks or examples.
cargo build --locked --workspace --bin eunoed --bin eunoe --examples
