#!/usr/bin/env bash
# Checks the Prometheus alert rules and runs their tests.
set -euo pipefail
cd "$(dirname "$0")/../.."
scripts/tools/prometheus.sh promtool check rules deploy/prometheus/eunoe.rules.yml
scripts/tools/prometheus.sh promtool test rules deploy/prometheus/eunoe.rules.test.yml
