#!/usr/bin/env bash
# Times three fixed edits, each until one scripted test has passed. The files are restored at the end, so the next
# build repeats that work. Run it in the checkouts of two commits to compare them.
set -euo pipefail
cd "$(dirname "$0")/../.."
rights=crates/rights/src/subjects/deferred.rs
core=crates/core/src/control/erasure/apply/cancel.rs
protocol=proto/eunoe/rights/v1/subject.proto
git diff --quiet -- "$rights" "$core" "$protocol" || { echo "commit your changes to the edited files first" >&2; exit 2; }
log="$(mktemp)"
trap 'git checkout --quiet -- "$rights" "$core" "$protocol"; rm "$log"' EXIT

run_test() {
    scripts/test.sh --test scripted a_deferred_erasure_is_listed_with_its_holds >"$log" 2>&1 ||
        { cat "$log" >&2; exit 1; }
}

# Applies a sed script to a file, and prints a row of the table.
time_edit() {
    sed -i "$2" "$1"
    ! git diff --quiet -- "$1" || { echo "the edit does not fit $1 any more" >&2; exit 1; }
    local TIMEFORMAT="| \`$1\` | %0R | %0U + %0S |"
    time run_test
}

# Each run has its own number, so that no cache knows the result.
statement="std::hint::black_box($(date +%s)_u64);"
run_test
printf '| Edit in | Seconds | CPU seconds, user + system |\n|---|--:|--:|\n'
time_edit "$rights" "0,/^ *self.context.keys.barrier().await?;/s//&\n$statement/"
time_edit "$core" "/^pub(crate) fn cancel(.*{$/a $statement"
time_edit "$protocol" "\$a message Edit$(date +%s) { string text = 1; }"
