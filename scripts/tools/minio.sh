#!/usr/bin/env bash
# Runs MinIO, the S3 server for the tests of versioning and Object Lock, from the build cache. It is
# conda-forge's build.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/conda-tool.sh
# Keep this version equal to the one in crates/backup/tests/it/minio.rs.
version=2025.01.20.14.49.07
conda_tool minio "$version" minio-server
exec "$prefix/bin/minio" "$@"
