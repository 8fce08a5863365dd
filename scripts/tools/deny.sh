#!/usr/bin/env bash
# Checks the dependencies against deny.toml. Usage: deny.sh [CHECK...]; the default is licenses and sources.
# The check `advisories` downloads the RustSec database.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/conda-tool.sh
conda_tool cargo-deny 0.19.0 cargo-deny
[ $# -gt 0 ] || set -- licenses sources
exec "$prefix/bin/cargo-deny" --locked check --hide-inclusion-graph "$@"
