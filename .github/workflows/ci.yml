name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

# The event is part of the group, so that a push does not cancel the nightly run.
concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

env:
  ALL_TESTS: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The tests use Debian's packages, and need root for mounts and network namespaces.
    container:
      image: golang:1.27-bookworm
      # User-mode Linux keeps its memory in /dev/shm, which Docker otherwise mounts with noexec and 64 MB.
      options: --privileged --init --tmpfs /dev/shm:exec,size=4g
      # FUSE passthrough refuses files on overlayfs, so the tests' directories need a volume.
      volumes:
        - /tmp
    steps:
      - run: apt-get update && apt-get install -y bzip2 zstd
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # The tests of upgrades build the earlier releases from their commits.
          fetch-depth: ${{ env.ALL_TESTS == 'true' && '0' || '1' }}
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      # A run of all tests takes no cache, and so shows that every tool can still be installed.
      - if: env.ALL_TESTS != 'true'
        uses: actions/cache@v4
        with:
          path: ~/.cache
          key: ${{ steps.go.outputs.version }}-${{ hashFiles('go.sum', 'Makefile', 'e2e/**/tools.sh') }}
      - if: env.ALL_TESTS != 'true'
        run: .ci/run
      - if: env.ALL_TESTS == 'true'
        run: .ci/run test-all
