name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/shards.yml
    with:
      # Run numbers are consecutive, so the nights reach every sampled case. A repeated run keeps its number.
      command: .ci/run --all --seed ${{ github.run_number }}
  mutants:
    uses: ./.github/workflows/shards.yml
    with:
      command: .ci/run --install-only && npm run mutants --
