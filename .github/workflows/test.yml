name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          # Tests read the charts and the golden files of earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: rustup toolchain install
      # The tests install packages and make network namespaces. In CI they skip nothing, so they need root.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make test
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: target/logs/*.log
