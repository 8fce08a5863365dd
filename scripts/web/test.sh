#!/usr/bin/env bash
# Tests the example live chat and the console in Chromium, against three nodes. Arguments go to Playwright, for
# example a file name. EUNOE_CHROMIUM names another browser than the `chromium` on PATH.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/dist/tools.sh
[ -n "${EUNOE_CHROMIUM:-}" ] || need chromium:chromium fonts-liberation:chromium
EUNOE_CHROMIUM="$(command -v "${EUNOE_CHROMIUM:-chromium}")" || { echo "EUNOE_CHROMIUM is not a program" >&2; exit 2; }
export EUNOE_CHROMIUM
. scripts/web/chat-build.sh
exec node_modules/.bin/playwright test --config tests/web "$@"
