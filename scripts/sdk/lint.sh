#!/usr/bin/env bash
# Checks the Python sources in sdk/ with ruff and mypy. Any warning fails.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/sdk/python-env.sh
"$python" -m ruff check --no-cache sdk/python sdk/conformance
"$python" -m ruff format --no-cache --check --quiet sdk/python sdk/conformance
mypy() { "$python" -m mypy --config-file sdk/mypy.ini --cache-dir /dev/null "$@"; }
# With its own directory on PYTHONPATH, mypy would treat the SDK as installed and hide its errors.
unset PYTHONPATH
mypy --package eunoe
mypy sdk/python/*.py sdk/conformance/*.py
