//go:build full

package server

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"testing"
)

// SUPERCLUSTER_ETCD is the binary of bench/peer/etcd, and SUPERCLUSTER_ETCD_SEEDS the number of seeds.
func TestEtcdDifferential_Live(t *testing.T) {
	binary := os.Getenv("SUPERCLUSTER_ETCD")
	if binary == "" {
		t.Skip("SKIP: requires a build of etcd: run tools/etcd-differential.sh")
	}
	seeds, err := strconv.ParseUint(cmp.Or(os.Getenv("SUPERCLUSTER_ETCD_SEEDS"), "100"), 10, 32)
	if err != nil {
		t.Fatalf("SUPERCLUSTER_ETCD_SEEDS: %v", err)
	}
	ours, theirs := etcdNode(t).etcdClient(t).ActiveConnection(), startRealEtcd(t, binary)
	var recording []string
	for seed := range max(seeds, etcdRecordedSeeds) {
		want := runEtcdScript(t, theirs, seed, etcdScriptSteps).outcomes
		if sameOutcomes(t, seed, runEtcdScript(t, ours, seed, etcdScriptSteps), want); seed < etcdRecordedSeeds {
			recording = append(recording, strings.Join(want, "\n")+"\n")
		}
	}
	if *update {
		if err := os.WriteFile(etcdRecording, []byte(strings.Join(recording, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
