#!/usr/bin/env bash
# Provides the RocksDB archive once, which every build in every checkout links. Development builds download it,
# and compile it if that fails. EUNOE_ROCKSDB=source always compiles it, as packages and benchmarks do.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
[ ! -f "$ROCKSDB_LIB_DIR/librocksdb.a" ] || exit 0
if [ "$EUNOE_ROCKSDB" != source ]; then
    scripts/rocksdb/download.sh && exit 0
    echo "cannot use a prebuilt RocksDB on this machine" >&2
fi
scripts/rocksdb/compile.sh
