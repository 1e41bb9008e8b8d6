name: Run steps
description: Runs steps of `.ci/run` as root, on Ubuntu.
inputs:
  steps:
    description: The names of the steps, separated by spaces.
    required: true
runs:
  using: composite
  steps:
    - uses: ./.github/actions/rust
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    # Several steps copy the programs into images of Debian 12, whose glibc is older than Ubuntu's.
    - name: Compile for an older glibc
      shell: bash
      run: |
        compiler=$(.ci/tools cc)/x86_64-conda-linux-gnu-gcc
        echo "CC_x86_64_unknown_linux_gnu=$compiler" >> "$GITHUB_ENV"
        echo "CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER=$compiler" >> "$GITHUB_ENV"
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.steps }}
    # Cargo needs the variables of the steps above, such as CARGO_INCREMENTAL. sudo would reset PATH and HOME anyway.
    - shell: bash
      run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run packages ${{ inputs.steps }}
    # The cache is pruned and saved without sudo.
    - shell: bash
      run: sudo chown -R "$USER" . ~/.cargo
