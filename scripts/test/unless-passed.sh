#!/usr/bin/env bash
# Runs a suite, unless it has passed on this machine with the same inputs and toolchains.
# Usage: unless-passed.sh [PATH...] -- COMMAND... Every committed file is an input, except the PATHs. Those are listed
# instead of the inputs, so that a forgotten directory makes a suite run, and never hides its failure.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
unread=()
while [ "$1" != -- ]; do
    unread+=(":!$1")
    shift
done
shift

[ -z "$(git status --porcelain)" ] || exec "$@"
inputs() {
    printf '%s\n' "$@"
    git ls-files --stage -- . "${unread[@]}"
    rustc --version
    python3 --version
    node --version 2>/dev/null || true
    env | grep '^EUNOE_' | sort
}
record="$EUNOE_CACHE/passed/$(inputs "$@" | sha256sum | cut -d' ' -f1)"
if [ -f "$record" ]; then
    echo "skipped: $* passed with the same inputs at commit $(cat "$record")"
    exit 0
fi
"$@"
mkdir -p "$(dirname "$record")"
git rev-parse --short HEAD >"$record"
