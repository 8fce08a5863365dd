#!/usr/bin/env bash
# Checks the Prometheus alert rules and runs their tests. This is the only script that needs promtool (Debian:
# prometheus).
set -euo pipefail
cd "$(dirname "$0")/../deploy/prometheus"
command -v promtool >/dev/null || {
    echo "promtool is missing: install the Debian package prometheus" >&2
    exit 1
}
promtool check rules eunoe.rules.yml
promtool test rules eunoe.rules.test.yml
