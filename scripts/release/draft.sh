#!/usr/bin/env bash
# Signs the files in target/dist, and drafts a release of them from a GitHub workflow. It runs only gpg and gh, because
# it has the signing key.
# Usage: scripts/release/draft.sh TAG IMAGE, where IMAGE has the digest
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
: "${1:?name the tag}" "${2:?name the image}" "${GH_TOKEN:?}" "${GITHUB_REPOSITORY:?}"
dist="$CARGO_TARGET_DIR/dist"
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
# The signature then covers the image too.
echo "$2" >"$dist/IMAGE"
scripts/release/sign.sh "$dist"
unset EUNOE_SIGNING_KEY
notes="[Release notes](https://github.com/$GITHUB_REPOSITORY/blob/$1/CHANGELOG.md)"
gh release create "$1" --draft --verify-tag --title "Eunoe ${1#v}" --notes "$notes" "$dist"/*
