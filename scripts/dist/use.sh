#!/usr/bin/env bash
# Stores, reads and erases a chat with the programs under a prefix. Needs only a minimal Debian system.
#   scripts/dist/use.sh PREFIX
set -euo pipefail
export PATH="$1/bin:/usr/bin:/bin"
work="$(mktemp -d)"
cd "$work"
trap 'eunoe dev stop >/dev/null; rm -rf "$work"' EXIT
eunoe dev --detach >/dev/null
id="$(eunoe conversation create --tenant acme --ref ticket-1 --visitor visitor/1 --output json |
    sed -E 's/.*"(conversation_)?id":"([^"]*)".*/\2/')"
eunoe append --tenant acme --ref ticket-1 --from visitor --text 'Guten Tag!' >/dev/null
eunoe read --tenant acme --id "$id" --output json >before
eunoe subject erase --tenant acme visitor/1 --urgent --wait destroyed >/dev/null
eunoe read --tenant acme --id "$id" --output json >after
if ! grep -q 'Guten Tag!' before || ! grep -q ERASED after || grep -q 'Guten Tag!' after; then
    echo "expected a readable message and then an erased one:" >&2
    cat before after >&2
    exit 1
fi
echo "$1: stored, read and erased a chat"
