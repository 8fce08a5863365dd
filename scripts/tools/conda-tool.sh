# Sourced by scripts that run a program built by conda-forge. Sets $prefix to the package's own directory in the
# build cache, and installs it if the program is missing. The conda client is py-rattler, a Python package.
#   conda_tool PROGRAM VERSION PACKAGE [PACKAGE...]
# Further packages are installed in the same version and into the same directory.
. scripts/tools/python-tool.sh
conda_tool() {
    local program="$1" version="$2" package="$3"
    prefix="$EUNOE_CACHE/${package%%-*}-$version"
    [ ! -x "$prefix/bin/$program" ] || return 0
    # Install under a temporary name, so that a failed download does not look like a complete one.
    rm -rf "$prefix" "$prefix.tmp"
    python_tool python3 0.30.2 py-rattler
    "$venv/bin/python3" - "$prefix.tmp" "$version" "${@:3}" <<'PY'
import asyncio, os, sys
import rattler

async def install(work: str, version: str, *packages: str) -> None:
    gateway = rattler.Gateway(cache_dir=f"{work}/cache")
    machine = rattler.VirtualPackage.detect()
    wanted = [f"{package}=={version}" for package in packages]
    records = await rattler.solve(["conda-forge"], wanted, gateway=gateway, virtual_packages=machine)
    await rattler.install(records, f"{work}/prefix", cache_dir=f"{work}/cache", show_progress=False)

asyncio.run(install(*sys.argv[1:]))
# The library's threads can abort the interpreter while it shuts down.
os._exit(0)
PY
    mv "$prefix.tmp/prefix" "$prefix"
    rm -rf "$prefix.tmp"
}
