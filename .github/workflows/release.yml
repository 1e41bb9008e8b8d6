# A tag publishes a release. Started by hand, this builds and tests the same files and images, but publishes nothing.
# See "Release" in CONTRIBUTING.md.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  prepare:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    outputs:
      version: ${{ steps.names.outputs.version }}
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@v7
      - if: github.event_name == 'push'
        run: .ci/release check "$GITHUB_REF_NAME"
      - id: names
        # The repository's own space in GitHub's registry, which accepts only lower case.
        run: |
          {
            echo "version=$(.ci/release version)"
            echo "image=ghcr.io/${GITHUB_REPOSITORY,,}"
          } >> "$GITHUB_OUTPUT"

  ci:
    if: github.event_name == 'push'
    needs: prepare
    uses: ./.github/workflows/ci.yml

  # The tests run other people's packages, and any job can replace an artifact. So nothing is uploaded until they have
  # ended. If one of them has taken a name, the upload fails. A run that was started by hand skips `ci`.
  notices:
    needs: [prepare, ci]
    if: ${{ !cancelled() && needs.prepare.result == 'success' && (needs.ci.result == 'success' || github.event_name != 'push') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - run: .ci/release notices
      - uses: actions/upload-artifact@v7
        with:
          name: notices
          path: target/notices

  archives:
    needs: notices
    if: ${{ !cancelled() && needs.notices.result == 'success' }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-24.04-arm, macos-15-intel, macos-15]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: notices
          path: target/notices
      - uses: ./.github/actions/rust
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # Programs need the glibc that they were built with. AlmaLinux 9 has 2.34, so they also run on RHEL 9, Amazon
      # Linux 2023, Ubuntu 22.04 and Debian 12.
      - name: Build for Linux
        if: runner.os == 'Linux'
        run: |
          docker run --rm --volume "$PWD:/src" --workdir /src --volume "$(rustc --print sysroot):/rust:ro" \
            --env HOOKS_COMMIT="${GITHUB_SHA::10}" almalinux:9 \
            sh -ec 'dnf install --assumeyes gcc; PATH=/rust/bin:$PATH cargo build --locked --profile dist'
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends postgresql
      - name: Build for macOS
        if: runner.os == 'macOS'
        run: HOOKS_COMMIT=${GITHUB_SHA::10} cargo build --locked --profile dist
      # On Intel, Homebrew may have to compile PostgreSQL, so there `dev` downloads it.
      - if: runner.os == 'macOS' && runner.arch == 'ARM64'
        run: brew install postgresql@17
      - name: Pack, install and try the archive
        run: |
          .ci/release archive dist
          .ci/release assemble "file://$PWD/target/publish"
          .ci/release try
          .ci/release npm
          .ci/release try-npm
      - uses: actions/upload-artifact@v7
        with:
          name: archive-${{ matrix.system }}
          path: target/publish/*.tar.gz

  # This job has never run, so a release does not depend on its result. Once it has passed, remove
  # `continue-on-error`, and require its success in the condition of `publish`.
  windows:
    needs: notices
    if: ${{ !cancelled() && needs.notices.result == 'success' }}
    runs-on: windows-2025
    timeout-minutes: 90
    continue-on-error: true
    outputs:
      uploaded: ${{ steps.upload.outcome == 'success' }}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: notices
          path: target/notices
      - uses: ./.github/actions/rust
      - name: Build hooksctl
        run: HOOKS_COMMIT=${GITHUB_SHA::10} cargo build --locked --profile dist --package hooksctl
        env:
          # Otherwise users would have to install the runtime of Visual C++.
          RUSTFLAGS: -C target-feature=+crt-static
      - name: Pack and try the zip file
        run: |
          .ci/release zip target/dist/hooksctl.exe
          .ci/release try-zip
      - id: upload
        uses: actions/upload-artifact@v7
        with:
          name: archive-windows
          path: target/publish/*.zip

  publish:
    needs: [prepare, archives, windows]
    # If `windows` has failed, the release has no zip file.
    if: ${{ !cancelled() && needs.archives.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
    env:
      VERSION: ${{ needs.prepare.outputs.version }}
      IMAGE: ${{ needs.prepare.outputs.image }}
      IMAGE_NAMES: ingest subscribe push-worker inspector hooksctl all-in-one
      REPOSITORY: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: notices
          path: target/notices
      # Only these artifacts are published. A pattern would also match one that the tests have uploaded.
      - uses: actions/download-artifact@v8
        with:
          name: archive-ubuntu-24.04
          path: target/publish
      - uses: actions/download-artifact@v8
        with:
          name: archive-ubuntu-24.04-arm
          path: target/publish
      - uses: actions/download-artifact@v8
        with:
          name: archive-macos-15-intel
          path: target/publish
      - uses: actions/download-artifact@v8
        with:
          name: archive-macos-15
          path: target/publish
      - if: needs.windows.outputs.uploaded == 'true'
        uses: actions/download-artifact@v8
        with:
          name: archive-windows
          path: target/publish
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: |
          .ci/release chart "$IMAGE"
          .ci/release assemble "$REPOSITORY/releases/download/v$VERSION"
          .ci/release notes "$REPOSITORY" "$IMAGE" > target/notes.md
          cat target/notes.md >> "$GITHUB_STEP_SUMMARY"
          .ci/release npm "$REPOSITORY"
      - uses: actions/upload-artifact@v7
        with:
          name: npm
          path: target/npm

      # Private repositories can store attestations only with GitHub Enterprise Cloud.
      - if: github.event_name == 'push' && !github.event.repository.private
        uses: actions/attest@v4
        with:
          subject-path: target/publish/*

      - name: Unpack the programs for the images
        run: |
          for pair in x86_64:amd64 aarch64:arm64; do
            folder=target/package/${pair#*:}
            mkdir -p "$folder"
            tar -xzf "target/publish/hooks-$VERSION-${pair%:*}-unknown-linux-gnu.tar.gz" -C "$folder" --strip-components 1
          done
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - if: github.event_name == 'push'
        run: docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - name: Build the images, and push them for a tag
        run: |
          for name in $IMAGE_NAMES; do
            docker buildx build --file deploy/Dockerfile --target "$name" --build-arg BINARIES=archive \
              --platform linux/amd64,linux/arm64 --sbom=true --tag "$IMAGE-$name:$VERSION" \
              --label "org.opencontainers.image.source=$REPOSITORY" \
              --label "org.opencontainers.image.version=$VERSION" \
              --label "org.opencontainers.image.revision=$GITHUB_SHA" \
              --output "type=image,push=$PUSH" .
          done
        env:
          PUSH: ${{ github.event_name == 'push' }}

      - name: Push the chart for a tag
        if: github.event_name == 'push'
        run: |
          helm registry login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm push "target/publish/hooks-chart-$VERSION.tgz" "oci://$IMAGE/charts"
        env:
          TOKEN: ${{ github.token }}

      # A build also succeeds if it has uploaded nothing, so ask the registry.
      - name: Look up the images and the chart for a tag
        if: github.event_name == 'push'
        run: |
          for name in $IMAGE_NAMES; do
            docker buildx imagetools inspect --raw "$IMAGE-$name:$VERSION" > target/index.json
            jq --exit-status '["amd64", "arm64"] - [.manifests[].platform.architecture] == []' target/index.json ||
              { echo "$IMAGE-$name:$VERSION lacks a platform" >&2; exit 1; }
          done
          helm show chart "oci://$IMAGE/charts/hooks" --version "$VERSION"

      # Last, so that a release never names images that do not exist.
      - if: github.event_name == 'push'
        run: |
          gh release create "v$VERSION" --verify-tag --title "hooks $VERSION" --notes-file target/notes.md \
            --prerelease="$PRERELEASE" target/publish/*
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(needs.prepare.outputs.version, '-') }}

  # Off until a person owns the packages' names. See "Publish to npm" in CONTRIBUTING.md.
  npm:
    needs: [prepare, publish]
    if: ${{ !cancelled() && needs.publish.result == 'success' && github.event_name == 'push' && vars.PUBLISH_TO_NPM == 'true' }}
    runs-on: ubuntu-24.04
    # npm can take an hour to serve a large package.
    timeout-minutes: 180
    permissions:
      contents: read
      id-token: write
    env:
      VERSION: ${{ needs.prepare.outputs.version }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: npm
          path: target/npm
      # Its npm can publish without a token.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: deploy/npm/publish.sh "$VERSION" target/npm
