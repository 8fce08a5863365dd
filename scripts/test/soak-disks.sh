#!/usr/bin/env bash
# Repeats the tests that kill nodes, cut their power, fill and freeze their disks and corrupt their bytes,
# with a new seed each time. Runs for EUNOE_SOAK_MINUTES (default 30) or until a test fails, and does not
# interrupt a running test. Prints the seed of a failure; set EUNOE_SEED to repeat its random choices.
set -euo pipefail
cd "$(dirname "$0")/../.."
minutes="${EUNOE_SOAK_MINUTES:-30}"
[[ "$minutes" =~ ^[0-9]+$ ]] || { echo "EUNOE_SOAK_MINUTES must be a whole number of minutes" >&2; exit 2; }
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb/install.sh
scripts/build.sh
cargo test --locked --workspace --test black_box --no-run

export EUNOE_KILLS="${EUNOE_KILLS:-40}" EUNOE_POWER_FAILURES="${EUNOE_POWER_FAILURES:-20}" EUNOE_FLIPS="${EUNOE_FLIPS:-60}"
fixed="${EUNOE_SEED:-}"
log="$(mktemp "${TMPDIR:-/tmp}/eunoe-disks.XXXXXX")"
trap 'rm -f "$log"' EXIT
end=$((SECONDS + minutes * 60))
round=0
while :; do
    round=$((round + 1))
    for test in kill_loop:: disks::power:: disks::full:: disks::frozen:: disks::flips:: disks::repair::; do
        [ "$SECONDS" -lt "$end" ] || { echo "no violation in $minutes minutes"; exit 0; }
        export EUNOE_SEED="${fixed:-$((RANDOM << 30 ^ RANDOM << 15 ^ RANDOM))}"
        printf '[%5d s] round %d: %s EUNOE_SEED=%s\n' "$SECONDS" "$round" "$test" "$EUNOE_SEED"
        if ! cargo test --locked -q --workspace --test black_box "$test" -- --nocapture >"$log" 2>&1; then
            cat "$log"
            echo "failed: round $round, $test, EUNOE_SEED=$EUNOE_SEED" >&2
            exit 1
        fi
    done
done
