name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  package:
    # The oldest system that the binaries must run on.
    runs-on: ubuntu-22.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag is the version
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup toolchain install && rustup component add llvm-tools
      - run: sudo env "PATH=$PATH" "HOME=$HOME" ./dev package --pgo
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --notes "See CHANGELOG.md." target/package/*
