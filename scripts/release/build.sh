#!/usr/bin/env bash
# Builds and tests the files of a release in target/dist: those of `make dist`, the SDKs' packages and an SBOM.
# Usage: scripts/release/build.sh TAG. With EUNOE_BINARIES, it compiles nothing.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/release/registry.sh
version="$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)"
if [ "${1:-}" != "v$version" ]; then
    echo "the tag must be v$version, which is the version in Cargo.toml" >&2
    exit 2
fi
make test-dist
dist="$(realpath "$CARGO_TARGET_DIR/dist")"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

(
    . scripts/sdk/python-env.sh
    unset PYTHONPATH
    "$python" -m build --outdir "$dist" sdk/python >"$scratch/log" 2>&1 || { cat "$scratch/log" >&2; exit 1; }
)
. scripts/tools/node.sh
npm pack --silent --workspace @eunoe/client --pack-destination "$dist"
scripts/release/sbom.sh "$dist" "$version"
scripts/release/checksums.sh "$dist"
ls -1 "$dist"
