#!/usr/bin/env bash
# Compiles RocksDB from the sources that Cargo.lock pins, into $ROCKSDB_LIB_DIR. The crate would compile
# the 343 files separately and parse the same headers for each, which takes about 25 minutes on two cores.
# Compiling 12 files as one unit takes about a third of that. If a group does not compile as a unit, its files
# are compiled separately.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
archive="$ROCKSDB_LIB_DIR/librocksdb.a"
echo "compiling RocksDB $EUNOE_ROCKSDB_VERSION once into $ROCKSDB_LIB_DIR" >&2

cargo fetch --locked --quiet
source="$(cargo metadata --locked --offline --format-version 1 |
    grep -o '"manifest_path":"[^"]*/librocksdb-sys-[^"]*/Cargo.toml"' | cut -d'"' -f4 | xargs dirname)"
# An interrupted build resumes from the groups that it completed.
export BUILD="$ROCKSDB_LIB_DIR/build"
mkdir -p "$BUILD"

# The flags that the crate's build script sets on Linux without features. The CPU requirements match
# .cargo/config.toml.
FLAGS="-std=c++20 -O2 -fPIC -ffunction-sections -fdata-sections -w -include cstdint
    -I$source -I$source/rocksdb -I$source/rocksdb/include
    -DNDEBUG -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX
    -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT"
case "$(uname -m)" in
    x86_64) FLAGS+=" -march=x86-64-v3 -mpclmul" ;;
    aarch64) FLAGS+=" -march=armv8-a+crc+crypto" ;;
esac
export FLAGS

compile() { # compile GROUP: a file that lists one source file per line
    local group="$BUILD/$1" line part=0
    [ ! -d "$group.done" ] || return 0
    rm -rf "$group.new"
    mkdir "$group.new"
    # shellcheck disable=SC2086
    if ! sed 's/.*/#include "&"/' "$group" | ${CXX:-g++} $FLAGS -x c++ - -c -o "$group.new/$1.o" 2>/dev/null; then
        while read -r line; do
            part=$((part + 1))
            # shellcheck disable=SC2086
            echo "#include \"$line\"" | ${CXX:-g++} $FLAGS -x c++ - -c -o "$group.new/$1-$part.o"
        done <"$group"
    fi
    mv "$group.new" "$group.done"
}
export -f compile

# The crate ships a pre-generated build_version.cc outside the RocksDB directory.
sed 's|^util/build_version.cc$|build_version.cc|' "$source/rocksdb_lib_sources.txt" | split -l 12 - "$BUILD/group-"
(cd "$BUILD" && printf '%s\n' group-??) | xargs -P "$(nproc)" -I{} bash -euc 'compile {}'
ar crs "$archive.tmp" "$BUILD"/*.done/*.o
mv "$archive.tmp" "$archive"
rm -rf "$BUILD"
