#!/usr/bin/env bash
# Runs real nodes on emulated machines at half their maximum load, and injects one fault after another for
# EUNOE_SOAK_MINUTES (default 30) or until a check fails. EUNOE_SEED repeats a run's random choices, and
# EUNOE_BENCH_PLOTS names a directory for the plot. Needs root to create networks.
set -euo pipefail
cd "$(dirname "$0")/../.."
export EUNOE_SOAK_MINUTES="${EUNOE_SOAK_MINUTES:-30}"
[[ "$EUNOE_SOAK_MINUTES" =~ ^[1-9][0-9]*$ ]] || { echo "EUNOE_SOAK_MINUTES must be a whole number of minutes, at least 1" >&2; exit 2; }
# Tests run in their package's directory, so make the path absolute.
[ -z "${EUNOE_BENCH_PLOTS:-}" ] || EUNOE_BENCH_PLOTS="$(realpath -m "$EUNOE_BENCH_PLOTS")"
EUNOE_TESTS=all exec scripts/test.sh --no-capture --test black_box soak::
