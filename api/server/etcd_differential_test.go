//go:build integration

package server

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"supercluster/test/testutil/procs"
)

const (
	etcdRecording     = "testdata/etcd_responses.txt"
	etcdRecordedSeeds = 3
	etcdScriptSteps   = 250
)

// sameOutcomes fails at the first outcome of a script that differs from etcd's.
func sameOutcomes(t *testing.T, seed uint64, ours *etcdScript, etcd []string) {
	t.Helper()
	for i := range min(len(ours.outcomes), len(etcd)) {
		if ours.outcomes[i] != etcd[i] {
			t.Errorf("seed %d, request %d: %s\nours: %s\netcd: %s", seed, i, ours.requests[i], ours.outcomes[i], etcd[i])
			return
		}
	}
	if len(ours.outcomes) != len(etcd) {
		t.Errorf("seed %d has %d outcomes, but %d with etcd", seed, len(ours.outcomes), len(etcd))
	}
}

// The recording has the responses of etcd 3.7.3. `tools/etcd-differential.sh -update` writes it.
func TestEtcdDifferential_Recorded(t *testing.T) {
	t.Parallel()
	recorded, err := os.ReadFile(etcdRecording)
	seeds := strings.Split(strings.TrimSpace(string(recorded)), "\n\n")
	if err != nil || len(seeds) != etcdRecordedSeeds {
		t.Fatalf("%s has %d seeds: %v", etcdRecording, len(seeds), err)
	}
	conn := etcdNode(t).etcdClient(t).ActiveConnection()
	for seed, outcomes := range seeds {
		sameOutcomes(t, uint64(seed), runEtcdScript(t, conn, uint64(seed), etcdScriptSteps), strings.Split(outcomes, "\n"))
	}
}

func startRealEtcd(t *testing.T, binary string) *grpc.ClientConn {
	t.Helper()
	ports, err := procs.FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	group := procs.GroupFor(t)
	h := &etcdHarness{endpoint: fmt.Sprint("http://127.0.0.1:", ports[0])}
	process, err := group.Start("etcd", binary, "-data-dir", dir, "-client", h.endpoint, "-peer", fmt.Sprint("http://127.0.0.1:", ports[1]))
	if err != nil {
		t.Fatal(err)
	}
	conn := h.etcdClient(t).ActiveConnection()
	if err := procs.WaitUntil(t.Context(), "etcd", func(ctx context.Context) bool {
		_, err := etcdpb.NewKVClient(conn).Range(ctx, &etcdpb.RangeRequest{Key: []byte("ready")})
		return err == nil
	}, process); err != nil {
		t.Fatal(err)
	}
	return conn
}
