# Sourced by the scripts of a release. In a GitHub workflow, the image belongs in the repository's registry.
if [ -n "${GITHUB_REPOSITORY:-}" ]; then
    export EUNOE_IMAGE="${EUNOE_IMAGE:-ghcr.io/${GITHUB_REPOSITORY,,}}"
fi
