# Sourced from the root of the repository, after scripts/env.sh. Puts Node.js 26 or later on PATH, and
# installs the packages of the npm workspaces if they are missing or differ from package-lock.json.
if ! command -v npm >/dev/null || ! node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null; then
    . scripts/tools/conda-tool.sh
    conda_tool node 26.10.0 nodejs
    export PATH="$prefix/bin:$PATH"
fi
# npm writes this file at the end of every installation.
if [ ! -f node_modules/.package-lock.json ] || [ package-lock.json -nt node_modules/.package-lock.json ]; then
    npm ci --no-audit --no-fund --loglevel=error
fi
