name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      full:
        description: Run the long forms of the tests
        type: boolean

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 360 || github.event_name == 'pull_request' && 90 || 240 }}
    # The tests install Debian packages, create network namespaces and switch users, so they run as root.
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test builds the last release
      - name: Install the tools that the tests expect
        run: |
          apt-get update -qq
          apt-get install -qqy --no-install-recommends openjdk-17-jdk-headless maven iproute2
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Test
        run: .ci/run ${{ inputs.full && '--full' || github.event_name != 'pull_request' && '--extended' || '' }}
