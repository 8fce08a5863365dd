# Sourced from the root of the repository. Builds the programs, the SDK and the example live chat, and sets
# EUNOE_BINARIES. If that is already set, it uses the programs in that directory.
. scripts/env.sh
[ -n "${EUNOE_BINARIES:-}" ] || scripts/build.sh
EUNOE_BINARIES="$(realpath "${EUNOE_BINARIES:-$CARGO_TARGET_DIR/debug}")"
export EUNOE_BINARIES
. scripts/tools/node.sh
npm run --silent build --workspace @eunoe/client --workspace examples/live-chat
