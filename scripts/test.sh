#!/usr/bin/env bash
# Runs the fast tier of the tests (docs/contributing/testing.md#tiers). Arguments, such as a name or -p PACKAGE,
# select tests of any tier instead: see scripts/test/run.sh.
#   EUNOE_TESTS=e2e     the other tests of real processes
#   EUNOE_TESTS=sim     the simulator's sweeps and the exhaustive models
#   EUNOE_TESTS=slice   one slice of the slow tests, which the commit's hash or EUNOE_SLICE selects
#   EUNOE_TESTS=all     all tiers, all slow tests, and the injected bugs that the simulator must detect. With
#                       arguments, the tests that they select, even slow ones
set -euo pipefail
cd "$(dirname "$0")/.."
mode="${EUNOE_TESTS:-fast}"
case "$mode" in
    fast | e2e | sim | slice | all) ;;
    *) echo "EUNOE_TESTS must be e2e, sim, slice, all or empty" >&2; exit 2 ;;
esac
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb/install.sh
scripts/prune-cache.sh

run_tier() {
    local filter
    filter="$(scripts/test/tier.sh "$mode")"
    scripts/test/run.sh --profile "$mode" --filterset "$filter" "$@"
}

# Prints every SLICES-th slow black-box test, so that a slice has tests of every capability.
# Every slice has the one test that finds a missing sync. It needs FUSE, so no tier has it.
# No slice has the scans of memory dumps, which take up to a quarter of an hour each.
SLICES=12
list_slice() {
    echo faults::disks::power::no_acked_message_is_lost_when_all_nodes_lose_power_together
    cargo test --locked --workspace --quiet --test black_box -- --list --ignored \
        --skip compat:: --skip security::attack::memory:: |
        sed -n 's/: test$//p' | awk -v slices="$SLICES" -v slice="$1" 'NR % slices == slice % slices'
}

run_slice() {
    local slice tests
    slice="${EUNOE_SLICE:-$((16#$(git rev-parse HEAD | cut -c1-7) % SLICES))}"
    tests="$(list_slice "$slice")"
    echo "running slice $slice of $SLICES of the slow tests"
    # Most slow tests put their cluster under load, so fewer run side by side.
    # shellcheck disable=SC2086
    NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$(($(nproc) + 1))}" \
        scripts/test/run.sh --profile slow --test black_box -- --ignored --exact ${tests:?the slice has no test}
}

# The checks that nextest cannot run.
run_other_checks() {
    # The dashboard's queries must return data from a real Prometheus. That mostly waits, so the others run meanwhile.
    python3 -B scripts/chart/dashboard.py "$CARGO_TARGET_DIR/debug" &
    local dashboard=$!
    trap wait EXIT
    cargo test --locked --workspace --doc
    # The generated reference pages must match the code and the programs that the tests built.
    python3 -B scripts/docs/reference.py "$CARGO_TARGET_DIR/debug" --check
    # Check the instruction limits per message.
    scripts/bench/instructions.sh
    wait "$dashboard"
}

case "$mode" in
    fast)
        [ $# -eq 0 ] || exec scripts/test/run.sh "$@"
        run_tier
        run_other_checks
        ;;
    e2e | sim) run_tier "$@" ;;
    slice) run_slice ;;
    all)
        # The profile `slow` has a longer time limit.
        slow=(--profile slow --run-ignored all)
        [ $# -eq 0 ] || exec scripts/test/run.sh "${slow[@]}" "$@"
        scripts/test/run.sh "${slow[@]}"
        # Only this build contains injected bugs, and arms failpoints in the simulator.
        scripts/test/run.sh "${slow[@]}" --features eunoe-sim/sabotage,eunoe-sim/failpoints \
            --test simulation -- sabotage:: failpoints::
        run_other_checks
        ;;
esac
