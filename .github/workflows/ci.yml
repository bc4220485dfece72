name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        # Each change gets the first tier. The other groups run each night, and on request.
        group: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '["change"]' || '["world", "processes", "shipping", "core"]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          # The test of upgrades builds the releases from the history.
          fetch-depth: 0
      - name: Install the Rust version that Cargo.toml names
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
          rustup default "$version"
      - uses: mamba-org/setup-micromamba@v2
      # Root can install missing tools and create network namespaces.
      - name: Run the checks
        run: sudo env "PATH=$PATH" "HOME=$HOME" "CI=$CI" .ci/run ${{ matrix.group }}
