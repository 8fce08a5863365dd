#!/usr/bin/env bash
# A wrapper for `eunoed` that runs the nodes of a development cluster in production mode: full-depth key
# trees, and memory that is locked and unreadable to other processes. Set EUNOE_EUNOED to this script and
# EUNOE_PRODUCTION_EUNOED to the real binary.
set -euo pipefail
for argument in "$@"; do
    # The configuration that `eunoe dev` wrote.
    [ ! -f "$argument" ] || sed -i 's/^development = true$/no_backup = true/' "$argument"
done
exec "${EUNOE_PRODUCTION_EUNOED:?must name the eunoed to run}" "$@"
