# The checks that take too long for each change.
name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  checks:
    uses: ./.github/workflows/ci.yml
    with:
      full: true
  verify:
    strategy:
      fail-fast: false
      matrix:
        part: [coverage, seeded-bugs, nacos, chaos, benchmarks, postgres-14, postgres-18]
    runs-on: ubuntu-latest
    container:
      image: node:24-bookworm
      # See ci.yml.
      options: --init --privileged
      # The chaos tests mount loop devices. The container's own /dev lacks those that are created after it starts.
      volumes: ['/dev:/dev']
    env:
      FAIL_ON_SKIP: '1'
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - run: .github/install-micromamba.sh
      - run: npm ci
      - run: npm run verify -- ${{ matrix.part }}
  # One job per part, because the larger parts have thousands of mutants each.
  mutation:
    strategy:
      fail-fast: false
      matrix:
        part: [core, node, jobs, operations, auth, bus, schedule, replicas, env, nestjs]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 24
      - run: npm ci
      - run: npx tsx test/verification/mutation/run.ts --part ${{ matrix.part }}
