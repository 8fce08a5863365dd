#!/usr/bin/env bash
# Checks that the Helm chart's table of regions is current, and tests what the chart renders and refuses.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/python-tool.sh
python3 -B scripts/chart/regions.py --check
scripts/tools/helm.sh version --short
python_tool python3 6.0.3 pyyaml
"$venv/bin/python3" -B -m unittest discover -q -s scripts/chart
