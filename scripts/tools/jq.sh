#!/usr/bin/env bash
# Prints the directory of conda-forge's jq in the build cache. It starts many times faster than Debian 12's.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/conda-tool.sh
conda_tool jq 1.8.2 jq >&2
echo "$prefix/bin"
