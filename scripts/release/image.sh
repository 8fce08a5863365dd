#!/usr/bin/env bash
# Builds the image of a release, and stores, reads and erases a chat in it. Its programs are compiled anew, so the tests
# of the packages say nothing about them.
# Usage: scripts/release/image.sh TAG
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/release/registry.sh
version="${1#v}"
image="${EUNOE_IMAGE:-eunoe}:$version"
docker build --file deploy/docker/Dockerfile --tag "$image" .
for program in eunoed eunoe eunoe-kubernetes; do
    docker run --rm --entrypoint "$program" "$image" --version | grep -F " $version"
done
docker run --rm --init --entrypoint bash "$image" -c "$(cat scripts/dist/use.sh)" use.sh /usr/local
