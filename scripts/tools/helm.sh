#!/usr/bin/env bash
# Runs Helm from the build cache, in the repository's root.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/conda-tool.sh
conda_tool helm 4.2.0 kubernetes-helm
exec "$prefix/bin/helm" "$@"
