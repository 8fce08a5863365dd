#!/usr/bin/env bash
# Runs clippy on all targets. Any warning fails.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
exec cargo clippy --locked --workspace --all-targets --features eunoe-benches/peers -- -D warnings
