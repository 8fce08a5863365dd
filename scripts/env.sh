# Sourced by the Makefile's scripts and by .ci/run. Sets the paths of the build cache and the RocksDB archive.
# The finished binaries need none of this.
export EUNOE_CACHE="${EUNOE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/eunoe}"
# Each checkout has its own target directory. Cargo identifies files by workspace-relative path and timestamp,
# so a shared directory could give one checkout another's build results.
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")/target}"
# The directory's name contains the version and the architecture, because both change the archive.
EUNOE_ROCKSDB_VERSION="$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p}' \
    "$(dirname "${BASH_SOURCE[0]}")/../Cargo.lock")"
export ROCKSDB_LIB_DIR="$EUNOE_CACHE/rocksdb-$EUNOE_ROCKSDB_VERSION-$(uname -m)"
# scripts/rocksdb/install.sh explains the two kinds of archive.
export EUNOE_ROCKSDB="${EUNOE_ROCKSDB:-prebuilt}"
[ "$EUNOE_ROCKSDB" = source ] || ROCKSDB_LIB_DIR="$ROCKSDB_LIB_DIR-prebuilt"
export ROCKSDB_STATIC=1
