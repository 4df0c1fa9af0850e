# The checks that take too long for each change.
name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  verify:
    strategy:
      fail-fast: false
      matrix:
        part:
          - coverage
          - seeded-bugs
          - mutation
          - nacos
          - chaos
          - benchmarks
          # `.ci/run` runs these with `--brief`.
          - simulation install frameworks schedules upgrades replicas
    runs-on: ubuntu-latest
    container:
      image: node:24-bookworm
      # Chaos tests need their own network namespaces and file systems.
      options: --privileged
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - run: npm ci
      - run: npm run verify -- ${{ matrix.part }}
