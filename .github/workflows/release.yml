name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  # The checkout belongs to another user than the container's.
  GIT_CONFIG_COUNT: 1
  GIT_CONFIG_KEY_0: safe.directory
  GIT_CONFIG_VALUE_0: "*"

jobs:
  build:
    runs-on: ${{ vars.EUNOE_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 360
    container:
      image: rust:1.100-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/release/build.sh "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: target/dist
          if-no-files-found: error

  # The signing key is a secret of the environment `release`. The two jobs that have it install and build nothing, so no
  # package can read it. This one fails before anything is public if the key cannot sign.
  check-key:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: release
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: |
          mkdir target && cp LICENSE target
          scripts/release/sign.sh target
        env:
          EUNOE_SIGNING_KEY: ${{ secrets.EUNOE_SIGNING_KEY }}

  push:
    needs: [build, check-key]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
      packages: write
    outputs:
      image: ${{ steps.push.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: target/dist
      # Everything that downloads or can fail comes first, and has no token.
      - run: scripts/tools/helm.sh version
      - run: scripts/release/image.sh "$GITHUB_REF_NAME"
      - id: push
        run: scripts/release/push.sh "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

  draft:
    needs: push
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: target/dist
      - run: scripts/release/draft.sh "$GITHUB_REF_NAME" "$IMAGE"
        env:
          IMAGE: ${{ needs.push.outputs.image }}
          GH_TOKEN: ${{ github.token }}
          EUNOE_SIGNING_KEY: ${{ secrets.EUNOE_SIGNING_KEY }}
