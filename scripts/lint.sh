#!/usr/bin/env bash
# Checks formatting, clippy, the protocol, the Python scripts, the licences, the workflows, the alerts and the chart. Any warning fails.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb/install.sh
scripts/prune-cache.sh
cargo fmt --all --check
scripts/tools/clippy.sh
scripts/tools/buf.sh lint
scripts/tools/deny.sh
scripts/tools/actionlint.sh
. scripts/tools/python-tool.sh
python_tool ruff 0.17.9 ruff
"$venv/bin/ruff" check --no-cache scripts tests/kubernetes
python_tool mypy 2.5.0 mypy
"$venv/bin/python" -m mypy --strict --cache-dir /dev/null scripts
python3 -B -m unittest discover -q -s scripts/docs
python3 -B scripts/docs/links.py
scripts/chart/alerts.sh
scripts/chart/check.sh
scripts/sdk/lint.sh
scripts/web/lint.sh
scripts/web/verifier.sh --check
