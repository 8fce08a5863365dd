#!/usr/bin/env bash
# Compares the LangGraph checkpointer on three nodes with LangGraph's own on PostgreSQL, with two standbys of which
# one must have synced.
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
postgres() { # NODE PROGRAM ARGUMENT...
    local user=()
    [ "$(id -u)" -ne 0 ] || user=(runuser -u postgres --)
    (cd "$work" && "${user[@]}" "/usr/lib/postgresql/15/bin/$2" -D "$work/$1" "${@:3}" >/dev/null)
}
start() { # NODE OPTIONS
    postgres "$1" pg_ctl start --log "$work/$1.log" --options "-c listen_addresses= -k $work -c cluster_name=$1 $2"
}
trap 'for node in s1 s2 primary; do postgres $node pg_ctl stop || true; done; rm -rf "$work"' EXIT
[ "$(id -u)" -ne 0 ] || chown postgres "$work"
postgres primary initdb --username bench --auth trust --encoding UTF8
start primary "-c synchronous_standby_names='ANY 1 (s1, s2)'"
for number in 1 2; do
    postgres "s$number" pg_basebackup --host "$work" --username bench --write-recovery-conf --checkpoint fast
    start "s$number" "-p $((5432 + number))"
done
"$python" sdk/conformance/bench_langgraph.py "host=$work user=bench dbname=postgres" "$@"
