#!/usr/bin/env bash
# Writes SHA256SUMS for all files of a directory. With an ASCII-armoured OpenPGP secret key without a passphrase in
# EUNOE_SIGNING_KEY, it also writes the signature SHA256SUMS.asc.
# Usage: scripts/release/checksums.sh DIRECTORY
set -euo pipefail
cd "$1"
rm -f SHA256SUMS SHA256SUMS.asc
files=(*)
sha256sum -- "${files[@]}" >SHA256SUMS
[ -n "${EUNOE_SIGNING_KEY:-}" ] || exit 0
GNUPGHOME="$(mktemp -d)"
export GNUPGHOME
trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
printenv EUNOE_SIGNING_KEY | gpg --batch --quiet --import
gpg --batch --armor --detach-sign SHA256SUMS
gpg --batch --quiet --trust-model always --verify SHA256SUMS.asc SHA256SUMS
