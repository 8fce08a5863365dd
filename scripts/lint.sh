#!/usr/bin/env bash
# Format, clippy, the protocol's rules and the alerts: all must be silent.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/setup.sh
. scripts/env.sh
scripts/rocksdb.sh
scripts/prune-cache.sh
cargo fmt --all --check
cargo clippy --locked --workspace --all-targets -- -D warnings
scripts/buf.sh lint
. scripts/python-tool.sh
python_tool ruff 0.14.0 ruff
"$venv/bin/ruff" check --no-cache scripts
python_tool mypy 1.18.2 mypy
"$venv/bin/python" -m mypy --strict --cache-dir /dev/null scripts
if command -v promtool >/dev/null; then
    scripts/alerts.sh
else
    echo "promtool is not here (Debian: prometheus): the alerts are not tested"
fi
if command -v helm >/dev/null; then
    scripts/chart.sh
else
    echo "helm is not here (conda-forge: kubernetes-helm): the chart is not checked"
fi
