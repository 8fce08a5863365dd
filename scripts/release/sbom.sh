#!/usr/bin/env bash
# Writes the CycloneDX SBOM of a release: the crates in its programs, and the packages that its SDKs need at run time.
# The lock files alone would add everything that only builds or tests them.
# Usage: scripts/release/sbom.sh DIRECTORY VERSION. The directory has the SDKs' packages.
set -euo pipefail
dist="$(realpath "$1")"
version="$2"
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/dist/tools.sh
need jq:jq
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT
mkdir "$scratch/shipped"

linked() { cargo tree --locked --edges normal,no-proc-macro --prefix none "$@" | cut -d' ' -f1,2; }
{
    linked -p eunoe-server -p eunoe-cli -p eunoe-kubernetes
    # The console embeds this one as WebAssembly.
    linked -p eunoe-verifier --target wasm32-unknown-unknown
} >"$scratch/crates"
# Each paragraph of the lock file is one package, whose name and version are its first two strings.
awk -F'"' 'NR == FNR { linked[$0]; next } !/\[\[package]]/ || ($2 " v" $4) in linked' \
    "$scratch/crates" RS= ORS='\n\n' Cargo.lock >"$scratch/shipped/Cargo.lock"

# An SDK bundles no dependency, so these are the versions that a user's installation selects today.
. scripts/tools/node.sh
(
    cd "$scratch/shipped"
    echo '{}' >package.json
    npm install --silent --package-lock-only --legacy-peer-deps "$dist/eunoe-client-$version.tgz"
)
. scripts/sdk/python-env.sh
"$python" -m pip install --quiet --disable-pip-version-check --dry-run --ignore-installed --report - "$dist"/*.whl |
    jq -r '.install[].metadata | "\(.name)==\(.version)"' >"$scratch/shipped/requirements.txt"

. scripts/tools/conda-tool.sh
conda_tool syft 1.44.0 syft
sbom="$dist/eunoe-$version.cdx.json"
SYFT_CHECK_FOR_APP_UPDATE=false SYFT_FILE_METADATA_SELECTION=none "$prefix/bin/syft" scan "dir:$scratch/shipped" --quiet \
    --source-name eunoe --source-version "$version" --output "cyclonedx-json=$sbom"
# One package of each registry that ships, and one that only tests.
jq -e '[.components[].purl // "" | sub("@.*"; "")] as $listed
    | ["pkg:cargo/librocksdb-sys", "pkg:npm/smol-toml", "pkg:pypi/grpcio"] - $listed == []
    and ($listed | index("pkg:cargo/proptest") == null)' "$sbom" >/dev/null ||
    { echo "the SBOM does not list what ships" >&2; exit 1; }
