#!/usr/bin/env bash
# Makes an archive in $ROCKSDB_LIB_DIR from conda-forge's build of RocksDB. Fails, and leaves no archive, if a
# download has another hash than the one pinned here, or if the result does not run on this machine.
#
# That build needs a newer C++ library than Debian 12 has, and compression libraries that Eunoe never calls. They
# go into the same archive, so the programs depend on no file in the cache. The build does not use the processor's
# CRC instructions, which is one reason why packages and benchmarks compile RocksDB.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
[ "$EUNOE_ROCKSDB_VERSION-$(uname -sm)" = "0.19.0+11.8.1-Linux x86_64" ]
channel="${EUNOE_CONDA_FORGE:-https://conda.anaconda.org/conda-forge}"
echo "downloading RocksDB $EUNOE_ROCKSDB_VERSION once into $ROCKSDB_LIB_DIR" >&2

mkdir -p "$ROCKSDB_LIB_DIR"
work="$(mktemp -d "$ROCKSDB_LIB_DIR/download.XXXXXX")"
trap 'rm -rf "$work"' EXIT
cd "$work"

fetch() { # fetch PACKAGE SHA256 FILE: extracts one file of a package
    curl --fail --silent --show-error --location --connect-timeout 20 --speed-limit 10000 --speed-time 30 \
        --max-filesize 100000000 --output package "$channel/$1.conda"
    echo "$2  package" | sha256sum --check --status || { echo "$1 does not have the pinned hash" >&2; exit 1; }
    python3 -m zipfile --extract package .
    tar --extract --zstd --file "pkg-${1#*/}.tar.zst" --to-stdout --wildcards "*/$3" >"$3"
}
fetch linux-64/rocksdb-11.8.1-h5280e37_1_default \
    00c1c04f682a110b5be390e407f855a08104dc24645c69c52114fdcd6ee58489 librocksdb.a
fetch noarch/libstdcxx-devel_linux-64-14.4.0-ha5b54cb_107 \
    a518b2878cecd324082d334d36907156b68074b18736c111b15ff34efcb22aaf libstdc++.a
# The scripts of `ar` cannot name a file with a plus sign.
mv libstdc++.a libstdcxx.a
for library in lz4 snappy z zstd; do
    cp "$(g++ -print-file-name="lib$library.a")" .
done
printf '%s\n' 'create merged.a' lib*.a save end | sed 's/^lib/addlib &/' | ar -M

cat >check.c <<'END'
void *rocksdb_options_create(void), *rocksdb_open(void *, const char *, char **), rocksdb_close(void *);
void rocksdb_options_set_create_if_missing(void *, unsigned char);
int main(void) {
    char *error = 0;
    void *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    void *database = rocksdb_open(options, "database", &error);
    return error ? 1 : (rocksdb_close(database), 0);
}
END
gcc check.c merged.a -lm -pthread -o check
./check
mv merged.a "$ROCKSDB_LIB_DIR/librocksdb.a"
