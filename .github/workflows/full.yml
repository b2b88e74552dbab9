# Runs tier 3 of the tests every week, with one job for each group. docs/internals/testing.md describes the groups.
name: Tier 3

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  groups:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: bash scripts/test --groups | cut -d ' ' -f 1 | jq -Rrn '"names=" + ([inputs] | tojson)' >>"$GITHUB_OUTPUT"

  test:
    needs: groups
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:12
      # Some tests mount file systems and create network namespaces. ci.yml explains the other options.
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0 --shm-size 2g
    env:
      LANG: C.UTF-8
    steps:
      - name: Install git
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git libatomic1
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the history must contain the releases
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: scripts/test --full ${{ matrix.group }} --again
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: test-reports-${{ matrix.group }}-${{ github.run_attempt }}
          path: build/test-reports
          retention-days: 14
