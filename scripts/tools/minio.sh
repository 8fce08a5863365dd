#!/usr/bin/env bash
# Runs MinIO, the S3 server for the tests of versioning and Object Lock, from the build cache. It is
# conda-forge's build, installed with the conda client py-rattler, which is a Python package.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/python-tool.sh
# Keep this version equal to the one in crates/backup/tests/it/minio.rs.
version=2025.01.20.14.49.07
prefix="$EUNOE_CACHE/minio-$version"
if [ ! -x "$prefix/bin/minio" ]; then
    # Install under a temporary name, so that a failed download does not look like a complete one.
    rm -rf "$prefix" "$prefix.tmp"
    python_tool python3 0.28.0 py-rattler
    "$venv/bin/python3" - "minio-server==$version" "$prefix.tmp" <<'PY'
import asyncio, sys
import rattler

async def install(package, work):
    gateway = rattler.Gateway(cache_dir=f"{work}/cache")
    machine = rattler.VirtualPackage.detect()
    records = await rattler.solve(["conda-forge"], [package], gateway=gateway, virtual_packages=machine)
    await rattler.install(records, f"{work}/prefix", cache_dir=f"{work}/cache", show_progress=False)

asyncio.run(install(*sys.argv[1:]))
PY
    mv "$prefix.tmp/prefix" "$prefix"
    rm -rf "$prefix.tmp"
fi
exec "$prefix/bin/minio" "$@"
