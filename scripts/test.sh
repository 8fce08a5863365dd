#!/usr/bin/env bash
# Runs the workspace's tests. Arguments, such as a filter or -p PACKAGE, go to the test runner.
#   EUNOE_TESTS=slice   adds one slice of the slow tests, which the commit's hash or EUNOE_SLICE selects
#   EUNOE_TESTS=all     adds all slow tests, and the injected bugs that the simulator must detect
set -euo pipefail
cd "$(dirname "$0")/.."
mode="${EUNOE_TESTS:-}"
case "$mode" in
    "" | slice | all) ;;
    *) echo "EUNOE_TESTS must be slice, all or empty" >&2; exit 2 ;;
esac
scripts/setup.sh
. scripts/env.sh
scripts/tools/openbao.sh version >/dev/null
scripts/tools/moto.sh --help >/dev/null
scripts/tools/minio.sh --version >/dev/null
# The black-box tests run the programs, which a run of selected tests may not build.
scripts/build.sh

has_nextest() { cargo nextest --version >/dev/null 2>&1; }
run_tests() {
    if has_nextest; then
        # One more thread than cores, because cluster tests mostly wait.
        cargo nextest run --locked --workspace --no-fail-fast --test-threads "$(($(nproc) + 1))" "$@"
    else
        cargo test --locked --workspace --no-fail-fast --lib --bins --tests "$@"
    fi
}

# Prints every SLICES-th slow black-box test, so that a slice has tests of every capability.
# Every slice has the one test that finds a missing sync. It needs FUSE, so `make test` leaves it out.
SLICES=12
list_slice() {
    echo faults::disks::power::no_acked_message_is_lost_when_all_nodes_lose_power_together
    cargo test --locked --workspace --quiet --test black_box -- --list --ignored --skip compat:: |
        sed -n 's/: test$//p' | awk -v slices="$SLICES" -v slice="$1" 'NR % slices == slice % slices'
}

if [ $# -gt 0 ]; then
    # A test that the arguments select runs even if it is marked as ignored.
    ! has_nextest || set -- --run-ignored all "$@"
    run_tests "$@"
    exit
fi

# Otherwise the first test that needs this program would build it while other clusters are running.
cargo build --locked --workspace --features eunoe-tests/instrumented --bin eunoed-instrumented --examples
if [ "$mode" = all ]; then
    run_tests -- --include-ignored
    # Only this build contains injected bugs and failpoints. With --workspace it reuses the third-party crates
    # that were built for the other tests.
    cargo test --locked --workspace --no-fail-fast --features eunoe-sim/sabotage,eunoe-sim/failpoints \
        --test simulation -- sabotage:: failpoints::
else
    run_tests
fi
if [ "$mode" = slice ]; then
    slice="${EUNOE_SLICE:-$((16#$(git rev-parse HEAD | cut -c1-7) % SLICES))}"
    tests="$(list_slice "$slice")"
    echo "running slice $slice of $SLICES of the slow tests"
    # shellcheck disable=SC2086
    run_tests -- --ignored --exact ${tests:?the slice has no test}
fi
cargo test --locked --workspace --doc
# The generated reference pages must match the code and the programs that the tests built.
python3 -B scripts/docs/reference.py "$CARGO_TARGET_DIR/debug" --check
# Check the instruction limits per message.
scripts/instructions.sh
# The dashboard's queries must return data from a real Prometheus.
python3 -B scripts/chart/dashboard.py "$CARGO_TARGET_DIR/debug"
