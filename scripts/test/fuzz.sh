#!/usr/bin/env bash
# Runs coverage-guided fuzzing on every target, or only on FUZZ_TARGET, for FUZZ_SECONDS (default 60) each.
# FUZZ_RUNS limits the executions per target. $EUNOE_CACHE/fuzz keeps the failing inputs, and the corpus from
# which the next run continues.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/setup.sh
. scripts/env.sh
case "${FUZZ_TARGET:-}" in
    # The audit formats build without the node, so a fully optimised build is quick.
    types | merkle | evidence)
        features=(--no-default-features)
        export CARGO_PROFILE_DEV_OPT_LEVEL=3
        ;;
    *)
        features=()
        scripts/rocksdb/install.sh
        ;;
esac

RUSTC_WORKSPACE_WRAPPER="$PWD/scripts/test/fuzz-rustc.sh" \
    cargo build --locked -p eunoe-fuzz "${features[@]}" --features libfuzzer --bin eunoe-fuzz
fuzzer="$CARGO_TARGET_DIR/debug/eunoe-fuzz"

seconds="${FUZZ_SECONDS:-60}"
broken=()
for target in ${FUZZ_TARGET:-$(basename -s .toml -a fuzz/seeds/*.toml)}; do
    [ -f "fuzz/seeds/$target.toml" ] || { echo "unknown fuzz target $target" >&2; exit 2; }
    directory="$EUNOE_CACHE/fuzz/$target"
    rm -rf "$directory/seeds"
    mkdir -p "$directory/corpus" "$directory/broken" "$directory/seeds"
    printf '%-10s ' "$target"
    outcome=ok
    # Receipts are longer than all other inputs.
    length=4096
    [ "$target" = evidence ] && length=32768
    EUNOE_FUZZ_TARGET="$target" EUNOE_FUZZ_SEEDS="$directory/seeds" "$fuzzer" "$directory/corpus" "$directory/seeds" \
        -max_total_time="$seconds" -runs="${FUZZ_RUNS:--1}" -max_len="$length" -timeout=20 -rss_limit_mb=2048 -print_final_stats=1 \
        -artifact_prefix="$directory/broken/" >"$directory/log" 2>&1 || outcome=FAILED
    executions="$(sed -n 's/^stat::number_of_executed_units: *//p' "$directory/log" | tail -1)"
    coverage="$(grep -o 'cov: [0-9]*' "$directory/log" | tail -1 || true)"
    echo "$outcome, ${executions:-unknown} executions, ${coverage:-cov: unknown}"
    if [ "$outcome" != ok ]; then
        broken+=("$target")
        grep -aE 'panicked|^SUMMARY|Test unit written' -A1 "$directory/log" | head -20 >&2 || true
    fi
done
if [ "${#broken[@]}" -gt 0 ]; then
    echo "failed: ${broken[*]}; the inputs are in $EUNOE_CACHE/fuzz/*/broken" >&2
    exit 1
fi
