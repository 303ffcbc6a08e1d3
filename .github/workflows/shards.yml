# The other workflows call this one to run a command on four machines.
name: Shards

on:
  workflow_call:
    inputs:
      command:
        description: A shell command, to which "--shard K/N" is appended.
        type: string
        required: true

permissions:
  contents: read

jobs:
  shard:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    # .ci/run needs root and Debian's packages, and the runner offers neither.
    container:
      image: node:26-bookworm
      # Tests mount small disks and create network namespaces. The init process reaps the children of killed servers.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      # Git refuses a repository that belongs to another user.
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: ${{ inputs.command }} --shard ${{ matrix.shard }}/${{ strategy.job-total }}
