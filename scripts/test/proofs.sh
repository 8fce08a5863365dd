#!/usr/bin/env bash
# Runs the exhaustive proof checks that `make test` only samples: flipping any bit of a receipt, its policy or
# its ticket is detected, and the audit formats' decoders survive FUZZ_RUNS fuzz executions. Does not build
# the node.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh

scripts/tools/nextest.sh run --profile slow --locked -p eunoe-evidence --run-ignored ignored-only
FUZZ_TARGET=evidence FUZZ_RUNS="${FUZZ_RUNS:-10000000}" FUZZ_SECONDS="${FUZZ_SECONDS:-7200}" scripts/test/fuzz.sh
