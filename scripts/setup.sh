#!/usr/bin/env bash
# Installs missing Debian packages. Rust must already be installed. If nothing is missing, the script needs
# neither root nor a network.
#   scripts/setup.sh build    only what building and the demo need
#   scripts/setup.sh          also what the tests and linters need
set -euo pipefail
cd "$(dirname "$0")/.."

missing=()
need() { # need PACKAGE COMMAND...: installs the package unless the command succeeds
    local package=$1
    shift
    "$@" >/dev/null 2>&1 || missing+=("$package")
}
have_libclang() { ldconfig -p | grep -q 'libclang[-.0-9]*\.so' || compgen -G '/usr/lib/llvm-*/lib/libclang[-.][0-9s]*o*'; }
have_clang_headers() { compgen -G '/usr/lib/llvm-*/lib/clang/*/include/stddef.h' || compgen -G '/usr/lib/clang/*/include/stddef.h'; }
have_archive() { [ -f "$(g++ -print-file-name="lib$1.a")" ]; }

# RocksDB and aws-lc are C and C++; bindgen reads RocksDB's header with libclang and its own headers.
need g++ command -v g++
need make command -v make
need libclang1-14 have_libclang
need libclang-common-14-dev have_clang_headers
# scripts/rocksdb/download.sh.
need curl command -v curl
need ca-certificates test -s /etc/ssl/certs/ca-certificates.crt
need zstd command -v zstd
need liblz4-dev have_archive lz4
need libsnappy-dev have_archive snappy
need libzstd-dev have_archive zstd
need zlib1g-dev have_archive z
# The demo reads JSON.
need python3 command -v python3

if [ "${1:-}" != build ]; then
    # buf, OpenBao, moto and the installer of MinIO come as Python packages.
    need python3-venv python3 -c 'import ensurepip, venv'
    # The tests check the transparency log's formats with Go's verifiers.
    need golang-go command -v go
    need golang-golang-x-mod-dev test -d /usr/share/gocode/src/golang.org/x/mod/sumdb
    # The commands that verify a receipt by hand (docs/audit/receipts.md).
    need jq command -v jq
    need xxd command -v xxd
    # The tests' PKCS#11 token and file systems.
    need softhsm2 test -e /usr/lib/softhsm/libsofthsm2.so
    need btrfs-progs test -x /usr/sbin/mkfs.btrfs -o -x /sbin/mkfs.btrfs
    need xfsprogs test -x /usr/sbin/mkfs.xfs -o -x /sbin/mkfs.xfs
    # The instruction-count benchmarks.
    need valgrind command -v valgrind
    # The installation rehearsal.
    need iproute2 command -v ip
    need openssl command -v openssl
    # The test of docs/operations/nginx.md, which runs its own instance.
    need nginx test -x /usr/sbin/nginx
    # The test that copies LangGraph threads from its own instance.
    need postgresql test -x /usr/lib/postgresql/15/bin/initdb
fi

if [ "${#missing[@]}" -gt 0 ]; then
    echo "installing ${missing[*]}"
    root=()
    [ "$(id -u)" -eq 0 ] || root=(sudo)
    for service in nginx postgresql; do
        if [[ " ${missing[*]} " == *" $service "* ]] && command -v systemctl >/dev/null; then
            echo "masking $service.service, which would listen on a port; undo it with: systemctl unmask $service"
            "${root[@]}" systemctl mask --quiet "$service.service"
        fi
    done
    "${root[@]}" apt-get update -qq
    "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
fi

command -v cargo >/dev/null || {
    echo "Rust is missing: install the toolchain that rust-version in Cargo.toml specifies" >&2
    exit 1
}
