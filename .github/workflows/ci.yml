# This workflow has never run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

# A new push to a pull request cancels the run of the previous one.
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 60 || 360 }}
    env:
      SIZE: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'nightly' || '' }}
    steps:
      - uses: actions/checkout@v6.0.2
        with:
          # The api, bench, upgrade and faults steps compare with earlier commits.
          fetch-depth: 0
          persist-credentials: false
      # .ci/run enables the slow tests. Its nightly run also varies the seeds.
      # The steps install Debian's packages, and GitHub has no Debian runner. They also create
      # namespaces, mount disks and call containers on the host's ports, which a job's own container cannot.
      # The runner's engine resolves the paths that the steps mount, so temporary directories are shared with it.
      - name: Run the checks on Debian
        run: |
          sudo mount -o remount,exec,size=10g /dev/shm
          docker run --rm --init --privileged --network host --volume /tmp:/tmp --volume /dev/shm:/dev/shm \
            --volume /var/run/docker.sock:/var/run/docker.sock --volume "$PWD:$PWD" --workdir "$PWD" \
            --env CI=true --env SIZE golang:1.27-bookworm bash -ec '
              apt-get update -q
              apt-get install -q -y --no-install-recommends docker.io docker-compose systemd
              git config --global --add safe.directory "$PWD"
              .ci/run $SIZE'
      - if: failure()
        uses: actions/upload-artifact@v7.0.0
        with:
          name: logs
          path: dist/ci/*.log
