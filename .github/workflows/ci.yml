# Runs the gate, .ci/run, and the quick tests with CAF 1.x on GitHub Actions.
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

  caf1:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init
    env:
      DEBIAN_FRONTEND: noninteractive
      # Its port has CAF 1.1.0, with the modules io, net and openssl.
      VCPKG_RELEASE: "2026.07.29"
      VCPKG_DEFAULT_TRIPLET: x64-linux-dynamic
    steps:
      # tools/check installs the rest.
      - name: Install what vcpkg needs
        run: |
          apt-get update
          apt-get install -y --no-install-recommends build-essential ca-certificates curl git libssl-dev pkg-config unzip zip
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Debian's other libraries use its OpenSSL. An empty port keeps a second one out of the process.
      - name: Let vcpkg use Debian's OpenSSL
        run: |
          mkdir -p /opt/ports/openssl
          echo '{"name": "openssl", "version": "3.0"}' >/opt/ports/openssl/vcpkg.json
          echo 'set(VCPKG_POLICY_EMPTY_PACKAGE enabled)' >/opt/ports/openssl/portfile.cmake
      - name: Install CAF with vcpkg
        run: |
          git clone --depth 1 --branch "$VCPKG_RELEASE" https://github.com/microsoft/vcpkg /opt/vcpkg
          /opt/vcpkg/bootstrap-vcpkg.sh -disableMetrics
          /opt/vcpkg/vcpkg install caf --overlay-ports=/opt/ports
          echo "PAXTOR_CAF1_PREFIX=/opt/vcpkg/installed/$VCPKG_DEFAULT_TRIPLET" >>"$GITHUB_ENV"
      - run: ./tools/check --deep caf1-quick
