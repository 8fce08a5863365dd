#!/usr/bin/env bash
# Builds the programs of a release in target/pgo-programs. `eunoed` gets fat LTO and profile-guided optimisation,
# so it is compiled twice: once to count branches under a benchmark, and once with those counts.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/setup.sh
export EUNOE_ROCKSDB=source
. scripts/env.sh
. scripts/tools/conda-tool.sh
scripts/rocksdb/install.sh
compiler() { rustc -vV | sed -n "s/^$1: //p"; }
host="$(compiler host)"
# The format of the counts depends on the compiler's version of LLVM.
conda_tool llvm-profdata "$(compiler 'LLVM version')" llvm-tools

programs="$(realpath -m "$CARGO_TARGET_DIR")/pgo-programs"
counts="$(realpath -m "$CARGO_TARGET_DIR")/pgo-counts"
node="$(realpath -m "$CARGO_TARGET_DIR")/$host/pgo/eunoed"
build_node() { # build_node COMPILER-FLAG
    # With --target, the flag does not apply to build scripts. With --config, it adds to the configured flags.
    cargo build --locked --profile pgo --target "$host" --config "target.$host.rustflags=['$1']" \
        -p eunoe-server --bin eunoed
}
rm -rf "$programs" "$counts"
mkdir -p "$programs" "$counts"

# Selecting the whole workspace would enable features that only the tests may have.
cargo build --locked --release -p eunoe-cli --bin eunoe
cp "$CARGO_TARGET_DIR/release/eunoe" "$programs/"
build_node "-Cprofile-generate=$counts"
# `eunoed` ends with _exit, which skips the handler that writes the counts.
cc -shared -fPIC -include stdlib.h -x c -o "$counts/exit.so" - <<<'void _exit(int code) { exit(code); }'
printf '#!/usr/bin/env bash\nLD_PRELOAD=%q exec %q "$@"\n' "$counts/exit.so" "$node" >"$counts/eunoed"
chmod +x "$counts/eunoed"
cp "$programs/eunoe" "$counts/"
EUNOE_BENCH_BIN="$counts" EUNOE_BENCH_CONVERSATIONS=5000 EUNOE_BENCH_MESSAGES=0 EUNOE_BENCH_SECONDS=25 \
    scripts/bench/run.sh peers training
"$prefix/bin/llvm-profdata" merge -o "$counts/eunoed.profdata" "$counts"/*.profraw
build_node "-Cprofile-use=$counts/eunoed.profdata"
cp "$node" "$programs/"
