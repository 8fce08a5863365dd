#!/usr/bin/env bash
# Pushes the image of scripts/release/image.sh and the chart in target/dist from a GitHub workflow. The step's output
# `image` is the image's name with its digest.
# Usage: scripts/release/push.sh TAG
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/release/registry.sh
: "${1:?name the tag}" "${GH_TOKEN:?}" "${GITHUB_ACTOR:?}" "${GITHUB_OUTPUT:?}" "${EUNOE_IMAGE:?}"
version="${1#v}"
chart="$CARGO_TARGET_DIR/dist/eunoe-$version.tgz"
(cd "$CARGO_TARGET_DIR/dist" && sha256sum --check --quiet SHA256SUMS)
if ! tar -xOf "$chart" eunoe/values.yaml | grep -xF "  repository: $EUNOE_IMAGE" >/dev/null; then
    echo "the chart does not name the image $EUNOE_IMAGE" >&2
    exit 1
fi
printenv GH_TOKEN | docker login "${EUNOE_IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin
printenv GH_TOKEN | scripts/tools/helm.sh registry login "${EUNOE_IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin
docker push "$EUNOE_IMAGE:$version"
scripts/tools/helm.sh push "$chart" "oci://$EUNOE_IMAGE/charts"
docker inspect --format 'image={{index .RepoDigests 0}}' "$EUNOE_IMAGE:$version" >>"$GITHUB_OUTPUT"
