#!/usr/bin/env bash
# Runs the workspace's tests. Arguments, such as a filter or -p PACKAGE, go to the test runner.
# EUNOE_TESTS=all adds the slow tests: most multi-process cluster tests, and injected bugs that the simulator
# must detect.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb.sh
scripts/prune-cache.sh
scripts/tools/openbao.sh version >/dev/null
scripts/tools/moto.sh --help >/dev/null
scripts/tools/minio.sh --version >/dev/null
# The black-box tests run the programs, which a run of selected tests may not build.
[ $# -eq 0 ] || scripts/build.sh
all="$([ $# -gt 0 ] || echo "${EUNOE_TESTS:-}")"
# Only this build contains injected bugs and failpoints. With --workspace it reuses the third-party crates
# that were built for the other tests.
faults=(--locked --workspace --features eunoe-sim/sabotage,eunoe-sim/failpoints --test simulation)
if cargo nextest --version >/dev/null 2>&1; then
    # A test that the arguments select runs even if it is marked as ignored.
    [ $# -eq 0 ] && [ "$all" != all ] || set -- --run-ignored all "$@"
    cargo nextest run --locked --workspace --no-fail-fast "$@"
    [ "$all" != all ] || cargo nextest run "${faults[@]}" -E 'test(sabotage::) or test(failpoints::)' --no-fail-fast
    # nextest does not run doctests.
    [ $# -gt 0 ] && [ "$all" != all ] || cargo test --locked --workspace --doc
else
    [ "$all" != all ] || set -- -- --include-ignored
    cargo test --locked --workspace --no-fail-fast "$@"
    [ "$all" != all ] || cargo test "${faults[@]}" -- sabotage:: failpoints::
fi
# The generated reference pages must match the code and the programs that the tests built.
[ $# -gt 0 ] && [ "$all" != all ] || python3 -B scripts/docs/reference.py "$CARGO_TARGET_DIR/debug" --check
# Check the instruction limits per message.
[ $# -gt 0 ] && [ "$all" != all ] || scripts/instructions.sh
# The dashboard's queries must return data from a real Prometheus.
[ $# -gt 0 ] && [ "$all" != all ] || python3 -B scripts/chart/dashboard.py "$CARGO_TARGET_DIR/debug"
