#!/usr/bin/env bash
# Checks the GitHub workflows.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/conda-tool.sh
conda_tool actionlint 1.7.12 actionlint
exec "$prefix/bin/actionlint" .github/workflows/*.yml
