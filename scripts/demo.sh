#!/usr/bin/env bash
# Demonstrates the guarantees on this machine. Starts three nodes, imports a chat file, kills a leader during
# the import and reads the same messages from every node. Then erases two visitors and checks that no node
# returns their messages. Finally follows one customer from consent to export, withdrawal and erasure.
# With EUNOE_BINARIES, it uses the programs in that directory and builds nothing.
# Usage: scripts/demo.sh [FILE.jsonl[.gz]]. Stops all its processes, and removes its files unless it fails.
set -euo pipefail
cd "$(dirname "$0")/.."
chats="$(realpath "${1:-data/sample-chats.jsonl}")"
[ -r "$chats" ] || { echo "cannot read $chats" >&2; exit 2; }

started=$SECONDS
log() { printf '[%3d s] %s\n' "$((SECONDS - started))" "$*"; }
fail() { log "FAILED: $*" >&2; exit 1; }

if [ -z "${EUNOE_BINARIES:-}" ]; then
    log "building (the first build takes several minutes)"
    scripts/build.sh
fi
. scripts/tools/programs.sh
. scripts/dist/tools.sh
need python3:python3
eunoe() { "$EUNOE_BINARIES/eunoe" --output json "$@"; }
json() { python3 -c 'import json, sys; d = json.load(sys.stdin); print(eval(sys.argv[1], {"d": d}))' "$1"; }

dir="$(mktemp -d "${TMPDIR:-/tmp}/eunoe-demo.XXXXXX")"
export EUNOE_CONTEXT="$dir/context.toml"
import_pid=
cleanup() {
    local code=$?
    trap - EXIT
    if [ -n "$import_pid" ]; then
        kill -CONT "$import_pid" 2>/dev/null || true
        kill "$import_pid" 2>/dev/null || true
    fi
    eunoe dev stop --dir "$dir" >/dev/null 2>&1 || true
    if [ "$code" -eq 0 ]; then rm -rf "$dir"; else echo "data and logs are kept in $dir" >&2; fi
    exit "$code"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

log "starting three node processes in $dir"
# With a long epoch period, only urgent erasures advance beyond FENCED during the demo.
eunoe dev --nodes 3 --dir "$dir" --epoch-period 3600 --detach >/dev/null
status() { eunoe cluster status --role operator "$@"; }
applied() { status | json 'sum(g["applied"] for g in d["groups"] if g["kind"] == "data")'; }
log "the nodes are serving at $(json '", ".join(d["endpoints"])' <"$dir/ready.json")"

# The import of a small file would finish before the kill, so repeat its conversations under new IDs.
size="$(python3 - "$chats" "$dir" <<'PY'
import gzip, json, sys
path, out = sys.argv[1:]
opened = gzip.open if path.endswith(".gz") else open
with opened(path, "rt", encoding="utf-8") as lines:
    chats = [json.loads(line) for line in lines if line.strip()]
if not chats:
    sys.exit("the file contains no conversation")
copies = -(-5000 // max(1, sum(len(chat["turns"]) for chat in chats)))
chats += [{**chat, "id": f"{chat['id']}~{copy}"} for copy in range(1, copies) for chat in chats]
with open(f"{out}/chats.jsonl", "w", encoding="utf-8") as file:
    for chat in chats:
        file.write(json.dumps(chat, ensure_ascii=False) + "\n")
with open(f"{out}/refs", "w") as refs:
    for number, at in enumerate(sorted({0, len(chats) // 2, len(chats) - 1})):
        refs.write(f"{number} {chats[at]['id']}\n")
        with open(f"{out}/expected.{number}", "w") as expected:
            json.dump([[turn["from"], turn["text"]] for turn in chats[at]["turns"]], expected)
# Three data subjects: one is erased to FENCED, one to DESTROYED, and one is kept.
people = {}
for chat in chats:
    if len(people) < 3 and chat["turns"]:
        people.setdefault(chat.get("visitor") or f"visitor/{chat['id']}", chat)
if len(people) < 3:
    sys.exit("the file has conversations of fewer than three visitors")
for role, (subject, chat) in zip(["fenced", "destroyed", "kept"], people.items()):
    with open(f"{out}/{role}.subject", "w", encoding="utf-8") as file:
        file.write(subject)
    with open(f"{out}/{role}.ref", "w", encoding="utf-8") as file:
        file.write(chat["id"])
    with open(f"{out}/expected.{role}", "w") as expected:
        json.dump([[turn["from"], turn["text"]] for turn in chat["turns"]], expected)
messages = sum(len(chat["turns"]) for chat in chats)
with open(f"{out}/messages", "w") as size:
    size.write(f"{messages}\n")
print(f"{len(chats)} conversations, {messages} messages")
PY
)"
messages="$(cat "$dir/messages")"

log "importing $chats ($size)"
before="$(applied)"
eunoe import "$dir/chats.jsonl" --tenant demo >"$dir/imported.json" &
import_pid=$!
# Suspend the import while checking its progress, so that it cannot finish before the kill.
while :; do
    sleep 0.05
    kill -STOP "$import_pid" 2>/dev/null || fail "the import ended before the leader could be killed"
    [ "$(applied)" -gt "$before" ] && break
    kill -CONT "$import_pid"
done
leader="$(status | json 'next(g["leader"] for g in d["groups"] if g["kind"] == "data" and g["leader"])')"
pid="$(json "d['pids'][d['ids'].index($leader)]" <"$dir/ready.json")"
kill -9 "$pid"
kill -CONT "$import_pid"
log "killed node $leader (pid $pid), the leader of a data group, with SIGKILL during the import"

wait "$import_pid" || fail "the import failed after the leader was killed"
import_pid=
counted() { json "d['messages'], d['already_stored']" <"$1" | tr -d '(),'; }
read -r added retried <<<"$(counted "$dir/imported.json")"
[ $((added + retried)) -eq "$messages" ] || fail "the import accounts for $((added + retried)) messages of $messages"
log "the import finished: $added messages added, $retried found already stored by a retry after a lost response"

eunoe dev start-node "$leader" --dir "$dir" >/dev/null
log "restarted node $leader on its existing data"

eunoe import "$dir/chats.jsonl" --tenant demo >"$dir/again.json"
read -r added known <<<"$(counted "$dir/again.json")"
[ "$added" -eq 0 ] && [ "$known" -eq "$messages" ] || fail "the second import added $added messages and found $known already stored"
log "imported the file again: all $known messages were already stored, and none was added"

# Succeeds if the output of `read` matches a conversation of the file exactly and in order.
intact() {
    python3 - "$1" "$2" <<'PY'
import json, sys
with open(sys.argv[1], encoding="utf-8") as lines:
    rows = [json.loads(line) for line in lines]
with open(sys.argv[2]) as text:
    expected = json.load(text)
got = [[row["from"], row.get("text")] for row in rows]
gap_free = [row["seq"] for row in rows] == list(range(1, len(expected) + 1))
sys.exit(0 if got == expected and gap_free else 1)
PY
}
# Succeeds if every message keeps its position but is ERASED and has no text.
erased() {
    python3 - "$1" "$2" <<'PY'
import json, sys
with open(sys.argv[1], encoding="utf-8") as lines:
    rows = [json.loads(line) for line in lines]
with open(sys.argv[2]) as text:
    expected = json.load(text)
gap_free = [row["seq"] for row in rows] == list(range(1, len(expected) + 1))
all_erased = all(row["state"] == "ERASED" and "text" not in row for row in rows)
sys.exit(0 if gap_free and all_erased else 1)
PY
}
read_of() { eunoe read --tenant demo --node "$1" "${@:2}"; }

for node in 1 2 3; do
    while read -r number ref; do
        read_of "$node" --ref "$ref" >"$dir/read.$node.$number"
        intact "$dir/read.$node.$number" "$dir/expected.$number" || fail "node $node returned different messages for $ref"
    done <"$dir/refs"
    log "node $node returns $(wc -l <"$dir/refs") conversations unchanged and in order"
done

# Check that all three are readable first, otherwise the checks after the erasures would prove nothing.
for role in fenced destroyed kept; do
    ref="$(cat "$dir/$role.ref")"
    eunoe conversation show --tenant demo --ref "$ref" | json 'd["id"]' >"$dir/$role.id"
    for node in 1 2 3; do
        read_of "$node" --ref "$ref" >"$dir/before"
        intact "$dir/before" "$dir/expected.$role" || fail "node $node returned different messages for $ref before the erasures"
    done
done
erase() { eunoe subject erase --tenant demo --wait "$1" "${@:2}" -- "$(cat "$dir/$1.subject")"; }
kept_is_intact() {
    for node in 1 2 3; do
        read_of "$node" --ref "$(cat "$dir/kept.ref")" >"$dir/after"
        intact "$dir/after" "$dir/expected.kept" || fail "node $node lost messages of $(cat "$dir/kept.subject"), who was not erased"
    done
    log "every node returns the conversation of $(cat "$dir/kept.subject") (not erased) unchanged"
}

erase fenced >"$dir/fenced.json"
[ "$(json 'd["status"]' <"$dir/fenced.json")" = FENCED ] || fail "the erasure is not FENCED: $(cat "$dir/fenced.json")"
log "erased $(cat "$dir/fenced.subject"): FENCED"
for node in 1 2 3; do
    read_of "$node" --ref "$(cat "$dir/fenced.ref")" >"$dir/after"
    erased "$dir/after" "$dir/expected.fenced" || fail "node $node does not return ERASED for every message of $(cat "$dir/fenced.ref")"
    log "node $node returns ERASED for all $(wc -l <"$dir/after") messages of that conversation"
done
kept_is_intact

erase destroyed --urgent --ticket "$dir/ticket" >"$dir/destroyed.json"
[ "$(json 'd["status"]' <"$dir/destroyed.json")" = DESTROYED ] || fail "the erasure is not DESTROYED: $(cat "$dir/destroyed.json")"
log "erased $(cat "$dir/destroyed.subject"), urgently: DESTROYED"
for node in 1 2 3; do
    read_of "$node" --id "$(cat "$dir/destroyed.id")" >"$dir/after"
    erased "$dir/after" "$dir/expected.destroyed" || fail "node $node does not return ERASED for every message of $(cat "$dir/destroyed.id")"
    if read_of "$node" --ref "$(cat "$dir/destroyed.ref")" >"$dir/after" 2>"$dir/refused"; then
        fail "node $node still finds the conversation by its reference"
    fi
    [ "$(json 'd["error"]["code"]' <"$dir/refused")" = NOT_FOUND ] || fail "node $node returned $(cat "$dir/refused")"
    log "node $node returns ERASED for every message by conversation ID, and NOT_FOUND by reference"
done
kept_is_intact

request="$(json 'd["request"]' <"$dir/destroyed.json")"
eunoe erasure show --tenant demo "$request" >"$dir/shown.json"
# The data is now unreadable. The nodes purge the ciphertext from their files later, within the purge
# deadline.
complete='d["status"] == "DESTROYED" and d["keys_left"] == 0 and all(leg["state"] == "DONE" for leg in d["legs"] if leg["leg"] != "FILES")'
[ "$(json "$complete" <"$dir/shown.json")" = True ] || fail "the erasure is not complete: $(cat "$dir/shown.json")"
shown="$(json '"{status}({grade}), {keys} keys, missing nodes {missing}".format(**d)' <"$dir/shown.json")"
log "erasure show: $shown"

eunoe erasure receipt --tenant demo "$request" -o "$dir/receipt"

shop() { eunoe --tenant shop "$@"; }
# Runs a command that the cluster must refuse with the reason in the first argument.
refused() {
    if shop "${@:2}" >/dev/null 2>"$dir/refused"; then fail "the cluster accepted: ${*:2}"; fi
    [ "$(json 'd["error"]["reason"]' <"$dir/refused")" = "$1" ] || fail "expected $1: $(cat "$dir/refused")"
}
question="Where is my order?"
interest="Please send me offers for green tea."
offer=(append --ref order-17 --from visitor --purpose marketing --text "$interest")

shop policy apply data/sample-policy.toml >/dev/null
log "policy: the tenant shop declared its purposes (data/sample-policy.toml)"
shop conversation create --ref order-17 --visitor anna --purpose support --purpose marketing >/dev/null
shop append --ref order-17 --from visitor --text "$question" >/dev/null
refused CONSENT_REQUIRED "${offer[@]}"
log "anna's support message is stored, but her marketing message is refused: CONSENT_REQUIRED"

shop notice shown anna --notice chat >"$dir/notice.json"
log "notice: anna was shown $(json '"{notice}, version {version}".format(**d)' <"$dir/notice.json")"
shop consent give anna --purpose marketing --notice chat --method checkbox >/dev/null
shop "${offer[@]}" >/dev/null
log "consent: anna ticked the box for marketing, and the same message is now stored"

shop subject export anna -o "$dir/export" >"$dir/export.json"
for file in data.jsonl index.html; do
    for text in "$question" "$interest"; do
        grep -qF "$text" "$dir/export/$file" || fail "a message is missing from $file"
    done
done
log "export: anna gets her $(json 'd["messages"]' <"$dir/export.json") messages as a page (index.html) and as data (data.jsonl)"

shop consent withdraw anna --purpose marketing --urgent --wait destroyed >/dev/null
for node in 1 2 3; do
    refused PURPOSE_ENDED read --ref order-17 --purpose marketing --node "$node"
    shop read --ref order-17 --node "$node" >"$dir/after"
    grep -qF "$question" "$dir/after" || fail "node $node lost the support message"
    if grep -qF "$interest" "$dir/after"; then fail "node $node still returns the marketing message"; fi
done
log "withdrawal: the key of anna's marketing message is DESTROYED, and every node returns only her support message"

shop subject erase anna --urgent --wait destroyed --ticket "$dir/anna.ticket" >"$dir/anna.json"
shop erasure receipt "$(json 'd["request"]' <"$dir/anna.json")" -o "$dir/anna.receipt" >/dev/null
log "erasure: anna is erased, with her consent records: $(json 'd["status"]' <"$dir/anna.json")"

eunoe audit policy -o "$dir/policy"
eunoe dev stop --dir "$dir" >/dev/null
log "stopped all nodes"
eunoe verify receipt "$dir/receipt" --policy "$dir/policy" --ticket "$dir/ticket" --min-strength test >"$dir/verdict.json"
verdict='"{kind} key destroyed ({grade}), signed by nodes {attested}, log signed by {cosigners}".format(**d)'
log "the receipt ($(wc -c <"$dir/receipt") bytes) verifies offline: $(json "$verdict" <"$dir/verdict.json")"
eunoe verify receipt "$dir/anna.receipt" --policy "$dir/policy" --ticket "$dir/anna.ticket" --min-strength test >"$dir/verdict.json"
log "anna's receipt verifies offline: $(json "$verdict" <"$dir/verdict.json")"
log "done"
