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

jobs:
  ci:
    runs-on: ${{ vars.EUNOE_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility checks build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: scripts/hosted-runner.sh .ci/run
