#!/usr/bin/env bash
# Runs the workspace's tests. Arguments, such as a name or -p PACKAGE, select some: see scripts/test/run.sh.
#   EUNOE_TESTS=slice   adds one slice of the slow tests, which the commit's hash or EUNOE_SLICE selects
#   EUNOE_TESTS=all     adds all slow tests, and the injected bugs that the simulator must detect. With arguments,
#                       it adds the slow tests that they select
set -euo pipefail
cd "$(dirname "$0")/.."
mode="${EUNOE_TESTS:-}"
case "$mode" in
    "" | slice | all) ;;
    *) echo "EUNOE_TESTS must be slice, all or empty" >&2; exit 2 ;;
esac
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb.sh
scripts/prune-cache.sh

# The profile `slow` has a longer time limit.
slow=()
[ "$mode" != all ] || slow=(--profile slow --run-ignored all)
[ $# -eq 0 ] || exec scripts/test/run.sh "${slow[@]}" "$@"

scripts/test/run.sh "${slow[@]}"
if [ "$mode" = all ]; then
    # Only this build contains injected bugs, and arms failpoints in the simulator.
    scripts/test/run.sh "${slow[@]}" --features eunoe-sim/sabotage,eunoe-sim/failpoints \
        --test simulation -- sabotage:: failpoints::
fi

# Prints every SLICES-th slow black-box test, so that a slice has tests of every capability.
# Every slice has the one test that finds a missing sync. It needs FUSE, so `make test` leaves it out.
# No slice has the scans of memory dumps, which take up to a quarter of an hour each.
SLICES=12
list_slice() {
    echo faults::disks::power::no_acked_message_is_lost_when_all_nodes_lose_power_together
    cargo test --locked --workspace --quiet --test black_box -- --list --ignored \
        --skip compat:: --skip security::attack::memory:: |
        sed -n 's/: test$//p' | awk -v slices="$SLICES" -v slice="$1" 'NR % slices == slice % slices'
}
if [ "$mode" = slice ]; then
    slice="${EUNOE_SLICE:-$((16#$(git rev-parse HEAD | cut -c1-7) % SLICES))}"
    tests="$(list_slice "$slice")"
    echo "running slice $slice of $SLICES of the slow tests"
    # Most slow tests put their cluster under load, so fewer run side by side.
    # shellcheck disable=SC2086
    NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$(($(nproc) + 1))}" \
        scripts/test/run.sh --profile slow --test black_box -- --ignored --exact ${tests:?the slice has no test}
fi
# The dashboard's queries must return data from a real Prometheus. That check mostly waits, so the others run meanwhile.
python3 -B scripts/chart/dashboard.py "$CARGO_TARGET_DIR/debug" &
dashboard=$!
trap wait EXIT
cargo test --locked --workspace --doc
# The generated reference pages must match the code and the programs that the tests built.
python3 -B scripts/docs/reference.py "$CARGO_TARGET_DIR/debug" --check
# Check the instruction limits per message.
scripts/instructions.sh
wait "$dashboard"
