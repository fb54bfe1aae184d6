name: Wheels

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { arch: x86_64, runner: ubuntu-24.04 }
          - { arch: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: rustup toolchain install
      - run: make release
      - name: Run a first Job from the wheel
        run: |
          pip install target/dist/ringrift-*linux*.whl
          ringrift-agent --disk-limit 100 &
          timeout 60 sh -c 'until ringrift status; do sleep 1; done'
          timeout 60 ringrift submit --wait -- echo hello
      - uses: actions/upload-artifact@v7
        with:
          name: linux-${{ matrix.arch }}
          path: target/dist

  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: rustup toolchain install
      - run: RINGRIFT_COMMIT=$GITHUB_SHA pip wheel --verbose --no-deps --wheel-dir target/dist .
      - name: Run the command and the client from the wheel
        run: |
          pip install target/dist/ringrift-*.whl
          ringrift --version
          python -c 'import ringrift'
      - uses: actions/upload-artifact@v7
        with:
          name: macos-arm64
          path: target/dist
