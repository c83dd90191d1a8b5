# Runs the gate, .ci/run, on GitHub Actions.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # Tests make namespaces and mount file systems, and their orphans need an init that reaps them.
      options: --privileged --init
    steps:
      # The gate installs the rest. Without git, the checkout would have no history.
      - name: Install git, npm and ruff
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git npm pipx
          PIPX_BIN_DIR=/usr/local/bin pipx install ruff
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          # The gate builds the latest release from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/run
