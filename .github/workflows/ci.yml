name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

env:
  # The checkout belongs to another user than the container's.
  GIT_CONFIG_COUNT: 1
  GIT_CONFIG_KEY_0: safe.directory
  GIT_CONFIG_VALUE_0: "*"

jobs:
  ci:
    runs-on: ${{ vars.EUNOE_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 240
    container:
      image: rust:1.95-bookworm
      # The slow tests mount file systems and create network namespaces.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility checks build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/run
