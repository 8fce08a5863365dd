#!/usr/bin/env bash
# Runs a program of Prometheus from the build cache, in the repository's root. It is Debian 12's build, because
# conda-forge's has no promtool. The package is only unpacked: installing it would start a server.
#   scripts/tools/prometheus.sh prometheus|promtool ARGUMENT...
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
# Debian keeps only its latest revision of a version, so the revision is not pinned.
version=2.42.0
prefix="$EUNOE_CACHE/prometheus-$version"
if [ ! -d "$prefix" ]; then
    # Unpack under a temporary name, so that a failed download does not look like a complete one.
    rm -rf "$prefix.tmp"
    mkdir -p "$prefix.tmp/lists/partial"
    (
        cd "$prefix.tmp"
        # With package lists of its own, apt needs no root.
        apt=(apt-get -qq -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD" -o "APT::Sandbox::User=$(id -un)")
        "${apt[@]}" update
        "${apt[@]}" download "prometheus=$version*"
        dpkg-deb --extract prometheus_*.deb prefix
    ) >&2
    mv "$prefix.tmp/prefix" "$prefix"
    rm -rf "$prefix.tmp"
fi
exec "$prefix/usr/bin/$1" "${@:2}"
