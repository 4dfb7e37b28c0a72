//go:build full

package server

import (
	"os"
	"strings"
	"testing"

	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testio"
)

// SUPERCLUSTER_ETCD is the binary of bench/peer/etcd.
func TestEtcdDifferential_Live(t *testing.T) {
	binary := os.Getenv("SUPERCLUSTER_ETCD")
	if binary == "" {
		t.Skip("SKIP: requires a build of etcd: run tools/etcd-differential.sh")
	}
	seeds := uint64(scale.Seeds(t, 100))
	ours, theirs := etcdNode(t).etcdClient(t).ActiveConnection(), startRealEtcd(t, binary)
	var recording []string
	for seed := range max(seeds, etcdRecordedSeeds) {
		want := runEtcdScript(t, theirs, seed, etcdScriptSteps).outcomes
		if sameOutcomes(t, seed, runEtcdScript(t, ours, seed, etcdScriptSteps), want); seed < etcdRecordedSeeds {
			recording = append(recording, strings.Join(want, "\n")+"\n")
		}
	}
	if *update {
		testio.WriteFile(t, etcdRecording, strings.Join(recording, "\n"))
	}
}
