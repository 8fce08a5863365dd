#!/usr/bin/env bash
# Runs the tests of the workspace; arguments go to the runner (a filter, -p PACKAGE). EUNOE_TESTS=all adds what takes long: most
# tests of clusters of real processes, and faults on purpose, which must be found.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb.sh
scripts/prune-cache.sh
scripts/openbao.sh version >/dev/null
scripts/moto.sh --help >/dev/null
# The black-box tests run the programs, which a run of selected tests may not build.
[ $# -eq 0 ] || scripts/build.sh
all="$([ $# -gt 0 ] || echo "${EUNOE_TESTS:-}")"
# Faults on purpose, and steps at which nodes end, are compiled into no other build. With the workspace named, libraries of others
# are those of the other tests.
faults=(--locked --workspace --features eunoe-sim/sabotage,eunoe-sim/failpoints --test simulation)
if cargo nextest --version >/dev/null 2>&1; then
    # Whoever names a test gets it.
    [ $# -eq 0 ] && [ "$all" != all ] || set -- --run-ignored all "$@"
    cargo nextest run --locked --workspace --no-fail-fast "$@"
    [ "$all" != all ] || cargo nextest run "${faults[@]}" -E 'test(sabotage::) or test(failpoints::)' --no-fail-fast
    # nextest leaves the examples in the documentation out.
    [ $# -gt 0 ] && [ "$all" != all ] || cargo test --locked --workspace --doc
else
    [ "$all" != all ] || set -- -- --include-ignored
    cargo test --locked --workspace --no-fail-fast "$@"
    [ "$all" != all ] || cargo test "${faults[@]}" -- sabotage:: failpoints::
fi
# Limits on what every message costs.
[ $# -gt 0 ] && [ "$all" != all ] || scripts/instructions.sh
