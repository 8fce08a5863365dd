#!/usr/bin/env bash
# Runs buf from its own Python environment in the build cache.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/python-tool.sh
python_tool buf 1.75.0 buf-bin
exec "$venv/bin/buf" "$@"
