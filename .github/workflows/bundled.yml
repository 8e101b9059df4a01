# Fails when a bundled program has fallen behind, and lists it in the run's summary: see docs/internals/releasing.md.
name: Bundled programs

on:
  schedule:
    - cron: '17 5 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  outdated:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - run: npm ci --ignore-scripts
      # Naming the shell turns on pipefail.
      - shell: bash
        run: npm run bundled --silent | tee -a "$GITHUB_STEP_SUMMARY"
        env:
          GITHUB_TOKEN: ${{ github.token }}
