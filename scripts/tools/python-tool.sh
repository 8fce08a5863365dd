# Sourced by scripts that run a program distributed as a Python package. Sets $venv to the package's own
# environment in the build cache, and creates it if the program is missing.
#   python_tool PROGRAM VERSION PACKAGE [FINISH]
# FINISH runs in the new environment before that is moved into place.
python_tool() {
    local program="$1" version="$2" package="$3" finish="${4:-true}"
    venv="$EUNOE_CACHE/${package%%[-[]*}-$version"
    if [ ! -x "$venv/bin/$program" ]; then
        # Install under a temporary name, so that a failed download does not look like a complete one.
        rm -rf "$venv" "$venv.tmp"
        if ! python3 -c 'import ensurepip, venv' 2>/dev/null; then
            . "$(dirname "${BASH_SOURCE[0]}")/../dist/tools.sh"
            need python3-venv:/nonexistent
        fi
        python3 -m venv "$venv.tmp"
        "$venv.tmp/bin/pip" install --quiet --disable-pip-version-check "$package==$version"
        (cd "$venv.tmp" && "$finish")
        mv "$venv.tmp" "$venv"
    fi
}
