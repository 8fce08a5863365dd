#!/usr/bin/env bash
# Tests the example live chat and the console in Chromium, against three nodes. Arguments go to Playwright, for
# example a file name. EUNOE_CHROMIUM names another browser than the `chromium` on PATH.
set -euo pipefail
cd "$(dirname "$0")/../.."
if [ -z "${EUNOE_CHROMIUM:-}" ] && ! command -v chromium >/dev/null; then
    echo "installing chromium"
    root=()
    [ "$(id -u)" -eq 0 ] || root=(sudo)
    "${root[@]}" apt-get update -qq
    "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
        chromium fonts-liberation
fi
EUNOE_CHROMIUM="$(command -v "${EUNOE_CHROMIUM:-chromium}")" || { echo "EUNOE_CHROMIUM is not a program" >&2; exit 2; }
export EUNOE_CHROMIUM
. scripts/web/chat-build.sh
exec node_modules/.bin/playwright test --config tests/web "$@"
