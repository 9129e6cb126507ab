# Compares the cost of a transaction with that of the last release, and runs the simulators and fuzzers with new seeds.
# scripts/nightly.ts lists the checks. A failed job ends with the command that repeats it.
name: Nightly

on:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    outputs:
      checks: ${{ steps.list.outputs.checks }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - id: list
        run: |
          checks=$(npm run -s nightly -- --list)
          echo "checks=$checks" >>"$GITHUB_OUTPUT"

  # Each check has a machine of its own, because the benchmark and two of the fuzzers measure time and memory.
  check:
    name: ${{ matrix.check }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.list.outputs.checks) }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # the benchmark builds the last release
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      # A repeated job keeps the number of its run, and so its seeds.
      - run: npm run -s nightly -- "$CHECK" --run "$GITHUB_RUN_NUMBER"
        env:
          CHECK: ${{ matrix.check }}
      - name: Keep the diagram and the shrunk plan of a finding
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.check }}-${{ github.run_attempt }}
          path: .cache/nightly
          include-hidden-files: true
          if-no-files-found: ignore
