package traffic

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRenderBootstrap_OnlySidecarsTakeTheIntervalOfTheServers(t *testing.T) {
	empty := t.TempDir()
	a := &cli.App{Getenv: func(name string) string { return map[string]string{"HOME": empty}[name] }}
	r := &pb.MakeBootstrapResponse{Servers: []string{"127.0.0.1:8502"}, SidecarStatsInterval: durationpb.New(20 * time.Second)}
	for want, o := range map[string]envoyOptions{"5s": {Role: "edge"}, "20s": {Role: "sidecar"}, "7s": {Role: "sidecar", StatsInterval: 7 * time.Second}} {
		o.Listen = "127.0.0.1:10000"
		text, err := renderBootstrap(a, "p", proxyIdentity{}, &bootstrapFlags{envoy: o}, r)
		if !strings.Contains(string(text), "stats_flush_interval: "+want) {
			t.Errorf("want an interval of %s: %v\n%s", want, err, text)
		}
	}
}

func TestCheckMeshRegion_OnlyASealedRegionIsWaitedFor(t *testing.T) {
	const sealed = "no node of the region is unsealed: the KMS is down"
	for problem, waits := range map[string]bool{sealed: true, "the workload CA needs secrets.key": false, "": false} {
		if err := checkMeshRegion(&pb.MakeBootstrapResponse{MeshProblem: problem}); err == nil || client.Temporary(err) != waits {
			t.Errorf("%q: %v", problem, err)
		}
	}
}
