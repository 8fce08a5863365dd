# Sourced from the root of the repository. Builds the programs, the SDK and the example live chat, and sets
# EUNOE_BINARIES. If that is already set, it uses the programs in that directory.
[ -n "${EUNOE_BINARIES:-}" ] || scripts/build.sh
. scripts/tools/programs.sh
. scripts/tools/node.sh
npm run --silent build --workspace @eunoe/client --workspace examples/live-chat
