#!/usr/bin/env bash
# Runs a command on a GitHub runner, in a container of Debian 12 with Rust. It turns the runner's swap off.
# Usage: scripts/hosted-runner.sh COMMAND
set -euo pipefail
cd "$(dirname "$0")/.."
: "${RUNNER_TEMP:?this script is only for GitHub runners}"
# Some tests start production nodes, which refuse swap. Within a container, swapoff would not find the runner's file.
sudo swapoff -a
# Those nodes also refuse a vault on an overlay file system, which a container's own directories are.
mkdir -m 1777 "$RUNNER_TEMP/tmp" "$RUNNER_TEMP/var-tmp"
# The slow tests mount file systems and create network namespaces. The checkout belongs to another user than the
# container's.
exec docker run --rm --init --privileged \
    --volume "$PWD:/eunoe" --workdir /eunoe \
    --volume "$RUNNER_TEMP/tmp:/tmp" --volume "$RUNNER_TEMP/var-tmp:/var/tmp" \
    --env GIT_CONFIG_COUNT=1 --env GIT_CONFIG_KEY_0=safe.directory --env GIT_CONFIG_VALUE_0='*' \
    --env CI --env GITHUB_RUN_NUMBER \
    rust:1.100-bookworm bash -euo pipefail -c "$1"
