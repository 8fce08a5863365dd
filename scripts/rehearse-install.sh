#!/usr/bin/env bash
# Runs every command of docs/operations/install.md unchanged against emulated machines.
# Usage: rehearse-install.sh DIRECTORY, which holds eunoed and eunoe. Needs root. Leaves no process or file behind.
set -euo pipefail
# shellcheck source=scripts/tools/machines.sh
. "$(dirname "$0")/tools/machines.sh"
awk '/^```sh$/ { on = 1; next } /^```$/ { on = 0 } on' "$repository/docs/operations/install.md" >"$work/page.sh"
if ! timeout 600 bash -euo pipefail "$work/page.sh" 2>&1 | tee "$work/output"; then
    tail -n 5 "$MACHINES"/*/root/var/log/eunoed.log >&2
    exit 1
fi
# The last command of the page reads the first message.
tail -n 1 "$work/output" | grep -qF 'Guten Tag!'
