#!/usr/bin/env bash
# Runs moto, the S3 server for the backup tests, from its own Python environment in the build cache.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/python-tool.sh
# The program's shebang names the temporary directory in which the environment was created.
name_python() { sed -i "1s|.*|#!$venv/bin/python3|" bin/moto_server; }
# Keep this version equal to the one in crates/backup/tests/it/s3.rs.
python_tool moto_server 5.2.7 'moto[server]' name_python
exec "$venv/bin/moto_server" "$@"
