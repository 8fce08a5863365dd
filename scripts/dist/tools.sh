# Sourced by scripts that need Debian packages beyond those of scripts/setup.sh.
need() { # need PACKAGE:COMMAND-OR-FILE...: installs the Debian packages whose command or file is missing
    local pair missing=() root=()
    for pair; do
        command -v "${pair#*:}" >/dev/null || [ -e "${pair#*:}" ] || missing+=("${pair%%:*}")
    done
    [ "${#missing[@]}" -gt 0 ] || return 0
    echo "installing ${missing[*]}"
    [ "$(id -u)" -eq 0 ] || root=(sudo)
    "${root[@]}" apt-get update -qq
    "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
}
