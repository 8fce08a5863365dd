#!/usr/bin/env bash
# Moves a tenant between two clusters of three nodes, and prints the time and the client's peak memory of each command.
# Usage: move.sh DIRECTORY [MESSAGES...]. The directory has eunoed and eunoe. Each person has a chat of ten messages.
set -euo pipefail
PATH="$(realpath "${1:?name the directory of the programs}"):$PATH"
shift
[ $# -gt 0 ] || set -- 100000 1000000
cd "$(dirname "$0")/../.."
. scripts/dist/tools.sh
need time:/usr/bin/time jq:jq
work="$(mktemp -d "${TMPDIR:-/var/tmp}/eunoe-move.XXXXXX")"
export EUNOE_TENANT=shop

remove_clusters() {
    for cluster in source target; do
        [ ! -d "$work/$cluster" ] || eunoe dev stop --dir "$work/$cluster" >/dev/null
        rm -rf "${work:?}/$cluster"
    done
}
trap 'remove_clusters; rm -rf "$work"' EXIT

timed() { # STEP CLUSTER ARGUMENT...
    /usr/bin/time --append --output "$work/times" --format "$1 %e %M" \
        eunoe --context "$work/$2/context.toml" move "${@:3}" --tenant shop >"$work/output" 2>&1 ||
        { cat "$work/output" >&2; exit 1; }
}

for messages; do
    jq --null-input --compact-output --argjson chats "$((messages / 10))" 'range($chats) as $chat | {
        id: "chat-\($chat)",
        turns: [range(10) | {from: ["visitor", "agent"][. % 2], text: "Message \(.) about the delivery of the order \($chat)."}]
    }' >"$work/chats.jsonl"
    for cluster in source target; do eunoe dev --detach --dir "$work/$cluster" >/dev/null; done
    eunoe --context "$work/source/context.toml" policy apply data/sample-policy.toml --role dpo >/dev/null
    eunoe --context "$work/source/context.toml" import "$work/chats.jsonl" >/dev/null
    timed export-rights source export-rights --writers-stopped --out "$work/rights.move"
    timed export-content source export-content --out "$work/content.move"
    timed import-rights target import "$work/rights.move"
    timed import-content target import "$work/content.move"
    echo "$messages messages, in files of $(du --total --block-size=MB "$work"/*.move | tail -n 1 | cut -f 1)"
    awk '{ printf "  %-15s %7.1f s %5d MB\n", $1, $2, $3 * 1024 / 1e6; all += $2 } END { printf "  %-15s %7.1f s\n", "all", all }' "$work/times"
    remove_clusters
    rm "$work"/*.move "$work/times"
done
