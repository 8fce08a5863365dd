#!/usr/bin/env bash
# Like scripts/release/checksums.sh, but fails without a key.
# Usage: scripts/release/sign.sh DIRECTORY
set -euo pipefail
: "${EUNOE_SIGNING_KEY:?a release must be signed}"
exec "$(dirname "$0")/checksums.sh" "$1"
