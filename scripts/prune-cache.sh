#!/usr/bin/env bash
# Keeps the incremental compilation cache below EUNOE_INCREMENTAL_GB (default 8). Cargo never deletes the
# cache of a renamed target or of another feature set, so this deletes the least recently written directories.
# Their next build is a full one.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/env.sh
cache="$CARGO_TARGET_DIR/debug/incremental"
[ -d "$cache" ] || exit 0
# Cargo holds this lock while it builds. Leave the cache of a running build alone.
exec 8>>"$CARGO_TARGET_DIR/debug/.cargo-lock"
flock --nonblock 8 || exit 0

limit_kb=$((${EUNOE_INCREMENTAL_GB:-8} * 1024 * 1024))
total_kb=0
find "$cache" -mindepth 1 -maxdepth 1 -printf '%T@ %p\n' | sort -rn | while read -r _ directory; do
    total_kb=$((total_kb + $(du -sk "$directory" | cut -f1)))
    [ "$total_kb" -le "$limit_kb" ] || rm -rf "$directory"
done
