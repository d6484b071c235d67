name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  package:
    strategy:
      matrix:
        # The oldest system that the binaries must run on, for amd64 and for arm64.
        runner: [ubuntu-22.04, ubuntu-22.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag is the version
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup toolchain install && rustup component add llvm-tools
      - run: sudo env "PATH=$PATH" "HOME=$HOME" ./dev package --pgo
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: target/package/
          if-no-files-found: error
  draft:
    needs: package
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: parts
      # Both parts have the same install.sh, which picks its files from one list of checksums.
      - name: Merge the architectures
        run: |
          mkdir release
          for part in parts/*; do cp "$part"/* release; done
          sort --unique --key 2 parts/*/SHA256SUMS >release/SHA256SUMS
          cd release && sha256sum --check SHA256SUMS
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --draft --notes "See CHANGELOG.md." release/*
