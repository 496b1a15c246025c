name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+*']

permissions: {}

jobs:
  # This job runs tools from other projects, so it cannot write to anything.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6.3.0
        with:
          go-version-file: go.mod
          cache: false
      - run: sudo apt-get update -q && sudo apt-get install -q -y --no-install-recommends rpm
      - run: .ci/run licenses
      - run: scripts/release "${GITHUB_REF_NAME#v}"
      - run: go run ./scripts/ci/vulnerabilities -database latest -binary dist/release/*/linux-*/treenode
      - uses: actions/upload-artifact@v7.0.0
        with:
          name: release
          path: |
            dist/release/*/treenode*
            dist/release/*/SHA256SUMS
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v6.0.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8.0.1
        with:
          name: release
          path: dist/release
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          scripts/publish "${GITHUB_REF_NAME#v}" "ghcr.io/${GITHUB_REPOSITORY,,}"
