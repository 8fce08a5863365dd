# Sourced from the root of the repository. Sets EUNOE_BINARIES to the absolute directory of `eunoe` and `eunoed`: the
# one that it names already, or that of `make build`.
. scripts/env.sh
EUNOE_BINARIES="$(realpath -m "${EUNOE_BINARIES:-$CARGO_TARGET_DIR/debug}")"
export EUNOE_BINARIES
if [ ! -x "$EUNOE_BINARIES/eunoe" ] || [ ! -x "$EUNOE_BINARIES/eunoed" ]; then
    echo "$EUNOE_BINARIES lacks eunoe or eunoed: set EUNOE_BINARIES to the directory bin of an unpacked release" >&2
    exit 2
fi
