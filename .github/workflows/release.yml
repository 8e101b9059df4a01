# Makes a draft release of a tag: see docs/internals/releasing.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # It holds the signing key, so let only release tags use it.
    environment: release
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$PWD"
      - name: Check that the tag is the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run setup
      - name: Download the makers' builds
        if: vars.BALSA_MAKER_DOWNLOADS != ''
        env:
          DOWNLOADS: ${{ vars.BALSA_MAKER_DOWNLOADS }}
        run: |
          mkdir "$RUNNER_TEMP/builds"
          cd "$RUNNER_TEMP/builds"
          printenv DOWNLOADS | tr -d '\r' | grep . | while read -r sum url; do
            curl -fsSLO "$url"
            echo "$sum  ${url##*/}"
          done > SHA256SUMS
          echo "BALSA_MAKER_BUILDS=$PWD/SHA256SUMS" >> "$GITHUB_ENV"
      - name: Build and sign
        env:
          KEY: ${{ secrets.BALSA_SIGNING_KEY }}
          BALSA_SIGNING_PASSPHRASE: ${{ secrets.BALSA_SIGNING_PASSPHRASE }}
        run: |
          (umask 077; printenv KEY > "$RUNNER_TEMP/balsa.key")
          env -u KEY npm run release -- --key "$RUNNER_TEMP/balsa.key"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: dist/release/
          if-no-files-found: error

  # The only job that may write, so it runs no code of the project or its dependencies.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Balsa ${GITHUB_REF_NAME#v}" --notes 'See CHANGELOG.md.' ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
