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

# With a witness, which the page only links to, the cluster has nothing left to warn about.
export EUNOE_CONTEXT="$PWD/cluster/clients/operator/context.toml"
eunoe setup client cluster --role auditor --tenant '*'
eunoe audit policy -o policy --context cluster/clients/auditor/context.toml
eunoe --output json witness --dir witness --name witness.example/w1 --listen 127.0.0.1:7480 \
    --log "$(sed -n 's/^log \([^ ]*\).*/\1/p' policy)" >witness.json &
timeout 30 sh -c 'until [ -s witness.json ]; do sleep 1; done'
key="$(sed -n 's/.*"key":"\([^"]*\)".*/\1/p' witness.json)"
for id in 1 2 3 4; do
    printf '[[audit.witnesses]]\nkey = "%s"\nurl = "http://127.0.0.1:7480"\n' "$key" >>"cluster/node-$id/eunoed.toml"
done
sed -n '/^for id in 1 2 3 4/,/^done/p' "$work/page.sh" | bash -euo pipefail
timeout 120 sh -c 'until eunoe doctor --strict >doctor; do sleep 2; done' || { cat doctor && exit 1; }
