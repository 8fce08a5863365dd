#!/usr/bin/env bash
# Rebuilds the console's WebAssembly verifier from crates/verifier. Commit both files that it writes.
#   scripts/web/verifier.sh           rebuild
#   scripts/web/verifier.sh --check   fail if the sources or the module changed since the last rebuild
set -euo pipefail
cd "$(dirname "$0")/../.."
module=crates/console/assets/verifier.wasm
target=wasm32-unknown-unknown

# Prints the hash of the module, and one hash of the sources and library versions that decide its verdicts.
fingerprint() {
    local libraries='base64|curve25519-dalek|ed25519-dalek|jiff|percent-encoding|serde_json|sha2'
    sha256sum <"$module" | sed 's/-$/module/'
    {
        find crates/{verifier,evidence,merkle}/src crates/types/src/text_file.rs -name '*.rs' -print0 |
            LC_ALL=C sort -z | xargs -0 sha256sum
        grep -A1 -E "^name = \"($libraries)\"$" Cargo.lock
    } | sha256sum | sed 's/-$/sources/'
}

case "${1:-}" in
    "") ;;
    --check)
        fingerprint | cmp -s - "$module.sha256" && exit 0
        echo "$module does not match its sources: run scripts/web/verifier.sh" >&2
        exit 1
        ;;
    *)
        echo "usage: scripts/web/verifier.sh [--check]" >&2
        exit 2
        ;;
esac

. scripts/env.sh
[ -d "$(rustc --print target-libdir --target "$target")" ] || rustup target add "$target"

# Panic messages contain source paths, which must not name the machine that built the module.
sysroot="$(rustc --print sysroot)"
flags=("--remap-path-prefix=$PWD=." "--remap-path-prefix=$sysroot=rust")
for registry in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*; do
    flags+=("--remap-path-prefix=$registry=crates")
done
CARGO_ENCODED_RUSTFLAGS="$(IFS=$'\x1f' && echo "${flags[*]}")" \
    cargo rustc --locked -p eunoe-verifier --lib --crate-type cdylib --profile verifier --target "$target" \
    --target-dir "$CARGO_TARGET_DIR/wasm"
built="$CARGO_TARGET_DIR/wasm/$target/verifier/eunoe_verifier.wasm"
if grep -q -a -F -e "$PWD/" -e "$sysroot/" -e /registry/src/ "$built"; then
    echo "$built contains a path of this machine" >&2
    exit 1
fi
install -m 644 "$built" "$module"
fingerprint >"$module.sha256"
echo "wrote $module, $(wc -c <"$module") bytes"
