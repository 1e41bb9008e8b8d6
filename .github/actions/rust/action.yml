name: Install Rust
description: Installs the Rust of all workflows. It is pinned because lints are errors, and each version brings new ones.
runs:
  using: composite
  steps:
    - shell: bash
      env:
        RUST_VERSION: 1.100.1
      run: |
        rustup toolchain install "$RUST_VERSION" --profile minimal --component clippy,rustfmt --no-self-update
        rustup default "$RUST_VERSION"
