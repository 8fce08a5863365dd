#!/usr/bin/env bash
# Checks a change: formatting, clippy, the repository's rules, links, the generated pages, the fast tests of
# the crates that it touches, and the scripted tests of its capabilities. The change is everything that differs from
# the commit in the argument. The default is HEAD, or the commit before it if nothing is uncommitted.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh build
. scripts/env.sh
scripts/rocksdb/install.sh
base=HEAD
[ -n "$(git status --porcelain)" ] || base=HEAD~
changed="$(git diff --name-only --no-renames "${1:-$base}" -- && git ls-files --others --exclude-standard)"

# Prints the package that a file belongs to, if any.
package_of() {
    local directory
    directory="$(dirname "$1")"
    [[ $1 != proto/* ]] || directory=crates/proto
    until [ -f "$directory/Cargo.toml" ]; do directory="$(dirname "$directory")"; done
    sed -n '/^\[package\]/,/^\[/s/^name = "\(.*\)"$/\1/p' "$directory/Cargo.toml"
}
mapfile -t packages < <(while read -r file; do package_of "$file"; done <<<"$changed" | sort -u)

cargo fmt --all --check
python3 -B scripts/docs/links.py
scripts/tools/clippy.sh
export NEXTEST_STATUS_LEVEL=slow NEXTEST_NO_TESTS=pass
if [ "${#packages[@]}" -gt 0 ]; then
    echo "testing ${packages[*]}"
    scripts/test.sh "${packages[@]/#/--package=}" \
        --filterset "($(scripts/test/tier.sh fast)) & not ((package(eunoe-tests) | package(eunoe-scripted)) & kind(test))"
fi
scripts/test.sh --package eunoe-tests --test repository
capabilities="$(xargs -d '\n' scripts/test/capabilities.sh <<<"$changed" | paste -sd '|')"
if [ -n "$capabilities" ]; then
    echo "running the scripted tests of $capabilities"
    scripts/test.sh --package eunoe-scripted --test scripted --filterset "test(/^($capabilities)::/)"
fi

# Two pages come from the programs, which are slow to build. They are checked if their inputs have changed.
programs=()
if grep -qE '^(Cargo\.|proto/|scripts/docs/|docs/reference/(cli|openapi)\.|crates/(proto|server|types)/)' <<<"$changed" ||
    grep -qFf <(grep -l '^clap' crates/*/Cargo.toml | sed 's/Cargo.toml/src/') <<<"$changed"; then
    scripts/build.sh
    programs=("$CARGO_TARGET_DIR/debug")
fi
python3 -B scripts/docs/reference.py "${programs[@]}" --check
