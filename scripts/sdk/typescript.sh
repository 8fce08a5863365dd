#!/usr/bin/env bash
# Builds the TypeScript SDK and runs its tests against development clusters.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/node.sh
[ -n "${EUNOE_BINARIES:-}" ] || scripts/build.sh
EUNOE_BINARIES="$(realpath "${EUNOE_BINARIES:-$CARGO_TARGET_DIR/debug}")"
export EUNOE_BINARIES
npm run --silent build --workspace @eunoe/client
npm test --silent --workspace @eunoe/client
