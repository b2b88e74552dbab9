# Runs tier 2 of the tests (.ci/run) in Debian 12. docs/internals/testing.md describes the tiers.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:12
      # Tier 2 mounts nothing, so the container is not privileged.
      #   --init       reaps orphans. Without it, a killed server stays a zombie, and tests see it as running.
      #   --sysctl     enables ::1, which the test `starting` listens on.
      #   --cap-add    lets LeakSanitizer stop the threads that it inspects.
      #   --shm-size   holds the data of tests that must not depend on the disk's speed. The default is 64 MiB.
      options: --init --sysctl net.ipv6.conf.all.disable_ipv6=0 --cap-add SYS_PTRACE --shm-size 2g
    env:
      LANG: C.UTF-8
      CCACHE_MAXSIZE: 2G
      LINT_BASE: ${{ github.event_name == 'push' && github.event.before || '' }}
    steps:
      # Without git, the checkout is an archive with no history. The workspace belongs to the runner's user, and the steps run as root.
      # Node.js needs libatomic1.
      - name: Install git
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git libatomic1 zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the history must contain the merge base, and the releases
          persist-credentials: false

      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false

      - name: Restore ccache, and the records of the lint and the tests
        id: cache
        uses: actions/cache/restore@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/conclave
          key: debian-12-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: debian-12-

      # The limit is below that of the job, so that the next steps also run after a hang.
      - name: Test
        run: .ci/run
        timeout-minutes: 135

      - name: Save the caches
        if: ${{ !cancelled() && steps.cache.outcome == 'success' }}
        uses: actions/cache/save@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/conclave
          key: ${{ steps.cache.outputs.cache-primary-key }}

      - name: Upload the test reports
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: test-reports-${{ github.run_attempt }}
          path: build/test-reports
          retention-days: 14
