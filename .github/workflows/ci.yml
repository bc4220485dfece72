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
    # The checks install Debian's packages. Ubuntu has Chromium only as a snap, and its AppArmor
    # profile keeps `named` out of temporary folders. The privileges allow network namespaces.
    container:
      image: rust:bookworm
      options: --privileged --init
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
      - name: Run the checks
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run ${{ matrix.group }}

  # This is not in `.ci/checks`, because it needs the internet and can fail without any change.
  advisories:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories
