name: Release

# A tag such as v0.4.0 attaches the packages, the image and the chart to a draft release. A manual run only packs them.
on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: azure/setup-helm@v4
      - name: Check that the tag names this version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(node -p "require('./package.json').version")"
      - run: npm test
      - name: Pack
        shell: bash
        run: |
          version=$(node -p "require('./package.json').version")
          out=$RUNNER_TEMP/release
          mkdir "$out"
          npm pack -w packages --pack-destination "$out"
          helm package charts/heddle --destination "$out"
          npm run image
          docker save "heddle:$version" | gzip >"$out/heddle-image-$version.tar.gz"
          cd "$out"
          sha256sum heddle-* >SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: ${{ runner.temp }}/release

  # Only this job can write, and it runs no code of the project or its dependencies.
  draft:
    if: github.ref_type == 'tag'
    needs: pack
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" ./* --draft --verify-tag --notes 'CHANGELOG.md has the changes and the upgrade notes.'
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
