#!/usr/bin/env bash
# Prints the licence of each crate that the programs link, with the licence files that the crate contains.
set -euo pipefail
cd "$(dirname "$0")/../.."
linked="$(cargo tree --locked -p eunoe-server -p eunoe-cli --edges normal,no-proc-macro --prefix none | cut -d' ' -f1,2)"
cargo metadata --locked --format-version 1 --filter-platform "$(rustc --print host-tuple)" |
    jq -r --arg linked "$linked" '.packages[] | "\(.name) v\(.version)" as $crate
        | select(.source and ($linked | split("\n") | index($crate))) | [.manifest_path, "\($crate): \(.license)"] | @tsv' |
    while IFS=$'\t' read -r manifest title; do
        printf '\n======== %s\n' "$title"
        # The depth reaches the C libraries that a crate bundles.
        (cd "$(dirname "$manifest")" &&
            find . -maxdepth 4 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) -print0 |
            LC_ALL=C sort -z | xargs -0r tail -v -n +1)
    done
