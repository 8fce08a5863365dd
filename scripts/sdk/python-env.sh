# Sourced from the root of the repository, after scripts/env.sh. Sets $python to a cached environment with the
# Python SDK's dependencies and tools, generates the SDK's code, and makes it importable.
sdk_venv="$EUNOE_CACHE/python-sdk-$({ python3 -V; cat scripts/sdk/requirements.txt; } | sha256sum | cut -c1-12)"
python="$sdk_venv/bin/python"
if [ ! -x "$python" ]; then
    # Install under a temporary name, so that a failed download does not look like a complete one.
    rm -rf "$sdk_venv" "$sdk_venv.tmp"
    python3 -m venv "$sdk_venv.tmp"
    "$sdk_venv.tmp/bin/pip" install --quiet --disable-pip-version-check --requirement scripts/sdk/requirements.txt
    mv "$sdk_venv.tmp" "$sdk_venv"
fi
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH="$PWD/sdk/python/src"
"$python" sdk/python/codegen.py proto
