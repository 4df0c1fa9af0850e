# Publishes what a release of this repository is made of, once that has passed `.ci/run`. npm knows by this file who may publish
# (a trusted publisher, without a token), and shows where the package comes from.
name: release
on:
  release:
    types: [published]
permissions: {}
jobs:
  pack:
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 24
      - run: npm ci
      - run: npm audit --omit=dev
      - run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm pack
      - run: npx tsx test/compat/package/sbom.ts > sbom.cdx.json
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: |
            raftbeat-*.tgz
            sbom.cdx.json
  # Apart from all that development needs: none of it may publish.
  publish:
    needs: pack
    runs-on: ubuntu-latest
    permissions:
      contents: write
      id-token: write
    steps:
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 24
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: release
      - run: npm publish ./raftbeat-*.tgz --provenance
      - run: gh release upload "$GITHUB_REF_NAME" sbom.cdx.json --repo "$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
