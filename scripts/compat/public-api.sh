#!/usr/bin/env bash
# Regenerates compat/src/gen from the checked-out sources. Run it only when making a release, with compat/RELEASE.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
# Rustdoc's JSON is unstable, so it is needed only here. The generated code builds on stable Rust.
for crate in client evidence proto types merkle; do
    RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS='-Zunstable-options --output-format json' \
        cargo doc --locked --no-deps --target-dir "$CARGO_TARGET_DIR/public-api" -p "eunoe-$crate"
done
for crate in client evidence proto; do
    python3 scripts/compat/public_api.py "$CARGO_TARGET_DIR/public-api/doc" "eunoe_$crate" >"compat/src/gen/$crate.rs"
done
