#!/usr/bin/env bash
# Publishes a release from a GitHub workflow: the image and the chart in the repository's registry, and the files of
# scripts/release/build.sh with signed checksums as a draft release. It needs docker, gh and gpg.
# Usage: scripts/release/publish.sh TAG
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
: "${1:?name the tag}" "${GH_TOKEN:?}" "${GITHUB_ACTOR:?}" "${GITHUB_REPOSITORY:?}" "${EUNOE_SIGNING_KEY:?a release must be signed}"
version="${1#v}"
dist="$CARGO_TARGET_DIR/dist"
registry="ghcr.io/${GITHUB_REPOSITORY,,}"
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
# A key that cannot sign must fail before anything is public.
scripts/release/checksums.sh "$dist"

docker build --file deploy/docker/Dockerfile --tag "$registry:$version" .
printenv GH_TOKEN | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
docker push "$registry:$version"
# The signature then covers the image too.
docker inspect --format '{{index .RepoDigests 0}}' "$registry:$version" >"$dist/IMAGE"
scripts/release/checksums.sh "$dist"

printenv GH_TOKEN | scripts/tools/helm.sh registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
scripts/tools/helm.sh push "$dist/eunoe-$version.tgz" "oci://$registry/charts"
notes="[Release notes](https://github.com/$GITHUB_REPOSITORY/blob/$1/CHANGELOG.md)"
gh release create "$1" --draft --verify-tag --title "Eunoe $version" --notes "$notes" "$dist"/*
