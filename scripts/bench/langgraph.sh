#!/usr/bin/env bash
# Compares the LangGraph checkpointer on three nodes with LangGraph's own on one PostgreSQL server.
# Usage: langgraph.sh [TURNS...]. EUNOE_BINARIES names the programs; the default is the development build.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/dist/tools.sh
. scripts/sdk/python-env.sh
[ -n "${EUNOE_BINARIES:-}" ] || scripts/build.sh
export EUNOE_BINARIES="${EUNOE_BINARIES:-$CARGO_TARGET_DIR/debug}"
need postgresql:/usr/lib/postgresql/15/bin/initdb
work="$(mktemp -d)"
postgres() { # PROGRAM ARGUMENT...
    local user=()
    [ "$(id -u)" -ne 0 ] || user=(runuser -u postgres --)
    (cd "$work" && "${user[@]}" "/usr/lib/postgresql/15/bin/$1" -D "$work/data" "${@:2}" >/dev/null)
}
trap 'postgres pg_ctl stop; rm -rf "$work"' EXIT
[ "$(id -u)" -ne 0 ] || chown postgres "$work"
postgres initdb --username bench --auth trust --encoding UTF8
postgres pg_ctl start --log "$work/log" --options "-c listen_addresses= -k $work"
"$python" sdk/conformance/bench_langgraph.py "host=$work user=bench dbname=postgres" "$@"
