#!/usr/bin/env bash
# Tests the files in target/dist outside the checkout, and installs neither on this machine.
# With EUNOE_DIST_CHROOT=1, as root, also installs and purges the package in a new minimal Debian 12.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/dist/tools.sh
need man-db:mandb zsh:zsh fish:fish
scripts="$PWD/scripts/dist"
dist="$(realpath "$CARGO_TARGET_DIR/dist")"
work="$(mktemp -d)"
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'echo "failed in line $LINENO: $BASH_COMMAND" >&2' ERR
set -E
unset EUNOE_CONTEXT EUNOE_TOKEN_FILE EUNOE_EUNOED

check() { # check PREFIX
    local page
    "$scripts/use.sh" "$1"
    for page in eunoe eunoed eunoe-subject-erase eunoed-check-config; do
        LC_ALL=C.UTF-8 man --warnings -M "$1/share/man" "$page" >page 2>warnings
        grep -qF -- "${page%%-*}" page
        grep -q '^SYNOPSIS' page
        diff /dev/null warnings
    done
    bash -c '. "$0"; COMP_WORDS=(eunoe subject era) COMP_CWORD=2; _eunoe eunoe era subject; [ "$COMPREPLY" = erase ]' \
        "$1/share/bash-completion/completions/eunoe"
    zsh -fc 'fpath=($0/share/zsh/* $fpath); autoload compinit; compinit -uD; autoload +X $_comps[eunoe] && (( $+functions[_eunoe] ))' "$1"
    fish --no-config -c 'source $argv[1]; complete -C "eunoe subject era"' \
        "$1/share/fish/vendor_completions.d/eunoe.fish" | grep '^erase' >/dev/null
    echo "$1: man pages and completions load"
}

(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
scripts/tools/helm.sh template chats "$dist"/*.tgz --set-json 'nodes=[{"id": 1, "site": "de/fra/fra1"}]' \
    --set prometheus.enabled=true,grafana.enabled=true,storage.retained=true,backup.none=true >"$work/rendered"
grep -q 'alert: EunoeNodeDown' "$work/rendered"
grep -qF "image: \"${EUNOE_IMAGE:-eunoe}:" "$work/rendered"
cd "$work"
mkdir tarball
tar -xf "$dist"/*.tar.gz -C tarball --strip-components 1
check "$work/tarball"
# Cargo is not on this path.
PATH=/usr/bin:/bin EUNOE_BINARIES="$work/tarball/bin" "$scripts/../demo.sh" >/dev/null
echo "the demo runs without a compiler"
dpkg-deb -x "$dist"/*.deb package
check "$work/package/usr"
grep -q '^ExecStart=/usr/bin/eunoed ' package/lib/systemd/system/eunoed.service

if [ -n "${EUNOE_DIST_CHROOT:-}" ]; then
    need debootstrap:debootstrap
    debootstrap --variant=minbase bookworm debian >/dev/null
    "$scripts/install.sh" debian "$dist"/*.deb
fi
