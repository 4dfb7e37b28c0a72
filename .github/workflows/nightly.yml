name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - id: list
        run: echo "parts=$(tools/test.sh parts list | jq -Rnc '[inputs | split(" ")[0]]')" >> "$GITHUB_OUTPUT"

  part:
    needs: list
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60 # 40 for the part, and the rest to install and compile
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests compare with released commits
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false # the build runs as root and has its own cache directory
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - run: rustup toolchain install 1.100 --profile minimal -c rustfmt -c clippy && rustup default 1.100
      - uses: mamba-org/setup-micromamba@v2 # for MinIO, Vault, kube-apiserver, etcdctl and Traefik
        with:
          init-shell: none
      # tools/cluster.sh requires cgroup v1, which the runners do not have.
      - run: go install sigs.k8s.io/kind@v0.30.0 && kind create cluster --kubeconfig "$RUNNER_TEMP/kubeconfig" --wait 5m
        if: startsWith(matrix.part, 'kube-') || matrix.part == 'story'
      # The suite of the Gateway API connects to cluster IPs.
      - run: sudo ip route add 10.96.0.0/16 via "$(docker inspect -f '{{.NetworkSettings.Networks.kind.IPAddress}}' kind-control-plane)"
        if: startsWith(matrix.part, 'kube-gateway')
      # The tutorial's workstation resolves the cluster's names, and connects to its pods and Services.
      - run: |
          node=$(docker inspect -f '{{.NetworkSettings.Networks.kind.IPAddress}}' kind-control-plane)
          bridge=br-$(docker network inspect -f '{{.Id}}' kind | cut -c -12)
          for network in 10.96.0.0/16 10.244.0.0/16; do sudo ip route add $network via "$node"; done
          sudo resolvectl dns "$bridge" 10.96.0.10
          sudo resolvectl domain "$bridge" '~cluster.local'
        if: matrix.part == 'story'
      # Network namespaces and Debian packages require root.
      - run: |
          sudo git config --system --add safe.directory '*'
          sudo env "PATH=$PATH" "TEST_KUBECONFIG=$RUNNER_TEMP/kubeconfig" make test-full PART=${{ matrix.part }}
      - if: failure() && startsWith(matrix.part, 'fuzz')
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.part }}-inputs
          path: "**/testdata/fuzz"
