name: Release

# A tag such as v0.5.0 attaches the packages, the image and the chart to a draft release, and publishes the packages to npm.
# A manual run only packs them.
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
          node scripts/stage-release.ts "$RUNNER_TEMP/staged" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "$GITHUB_REF_NAME"
          (cd "$RUNNER_TEMP/staged" && npm pack --workspaces --pack-destination "$out")
          helm package charts/heddle --destination "$out"
          npm run image
          docker save "heddle:$version" | gzip >"$out/heddle-image-$version.tar.gz"
          cd "$out"
          sha256sum heddle-* create-heddle-* >SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: ${{ runner.temp }}/release

  # Only the jobs below can write, and they run no code of the project or its dependencies.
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

  publish:
    needs: draft
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: npm
    permissions:
      id-token: write # signs the provenance
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: Publish with provenance
        shell: bash
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          version=${GITHUB_REF_NAME#v}
          registry=$(npm config get registry)
          npm config set "${registry#https:}:_authToken" "$NPM_TOKEN"
          # The first pattern leaves out the chart. create-heddle comes last, because its starter needs the other packages.
          for archive in heddle-*-"$version".tgz "create-heddle-$version.tgz"; do
            name=$(tar -xzOf "$archive" package/package.json | jq -r .name)
            # A version can be published only once, so a repeated job continues where it failed.
            # If the registry has other contents under this version, the attempt fails the job.
            integrity=sha512-$(openssl dgst -sha512 -binary "$archive" | base64 -w0)
            if [ "$(npm view "$name@$version" dist.integrity 2>/dev/null)" != "$integrity" ]; then npm publish "./$archive" --provenance; fi
          done
