name: Nightly

on:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command:
          - make test-all
          # Each run takes the next thousand seeds.
          - make sim SEEDS=1000 FIRST="${GITHUB_RUN_NUMBER}000"
          - make fuzz
          - make compat
          - scripts/tools/deny.sh advisories
    runs-on: ${{ vars.EUNOE_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility checks build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: scripts/hosted-runner.sh "$COMMAND"
        env:
          COMMAND: ${{ matrix.command }}
