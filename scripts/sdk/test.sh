#!/usr/bin/env bash
# Tests the SDKs against development clusters: the Python and TypeScript tests, the quickstarts, the
# OpenAPI document and the conformance scenario. Usage: test.sh [python|typescript|quickstarts|openapi|conformance]...
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
if [ -z "${EUNOE_BINARIES:-}" ]; then
    scripts/build.sh
    # The selection of scripts/build.sh enables the same features, so no dependency is compiled twice.
    cargo build --locked --workspace --bin eunoe-conformance --bin eunoe-quickstart --examples
fi
EUNOE_BINARIES="$(realpath "${EUNOE_BINARIES:-$CARGO_TARGET_DIR/debug}")"
export EUNOE_BINARIES
. scripts/sdk/python-env.sh
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

# Builds the sdist and from that the wheel, and installs the wheel in a fresh environment.
install_wheel() (
    unset PYTHONPATH
    "$python" -m build --outdir "$scratch/dist" sdk/python >"$scratch/build.log" 2>&1 ||
        { cat "$scratch/build.log" >&2; exit 1; }
    python3 -m venv "$scratch/venv"
    "$scratch/venv/bin/pip" install --quiet --disable-pip-version-check --no-compile \
        "$(echo "$scratch"/dist/*.whl)[tokens,langgraph,agents,chatkit]" langgraph
)

[ $# -gt 0 ] || set -- python typescript quickstarts openapi conformance
for suite in "$@"; do
    case "$suite" in
    python)
        . scripts/dist/tools.sh
        PATH="$PATH:/usr/sbin"
        need nginx:nginx postgresql:/usr/lib/postgresql/15/bin/initdb
        "$python" -m pytest --quiet sdk/python/tests sdk/conformance/test_masking.py
        ;;
    typescript) scripts/sdk/typescript.sh ;;
    quickstarts)
        install_wheel
        . scripts/tools/conda-tool.sh
        conda_tool grpcurl 1.9.3 grpcurl
        PATH="$PATH:$prefix/bin" EUNOE_WHEEL_PYTHON="$scratch/venv/bin/python" "$python" -m pytest --quiet \
            sdk/conformance/test_quickstarts.py sdk/conformance/test_guides.py
        ;;
    openapi)
        . scripts/tools/python-tool.sh
        add_generator() { bin/pip install --quiet --disable-pip-version-check openapi-python-client==0.29.1; }
        python_tool schemathesis 4.32.5 schemathesis add_generator
        EUNOE_OPENAPI_TOOLS="$venv" "$python" -m pytest --quiet sdk/conformance/test_openapi.py
        ;;
    conformance)
        . scripts/tools/node.sh
        npm run --silent build --workspace @eunoe/client
        "$python" sdk/conformance/run.py
        "$python" -m pytest --quiet sdk/conformance/test_parity.py
        ;;
    *)
        echo "unknown suite $suite: choose from python, typescript, quickstarts, openapi and conformance" >&2
        exit 2
        ;;
    esac
done
