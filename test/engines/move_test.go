package engines

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
)

const rolloutRuns = pb.RolloutState_ROLLOUT_STATE_RUNNING

// Nobody could roll a candidate back while there is no leader, so a node withdraws it by itself.
func TestVariants_WithoutALeader(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", handler(t, func(http.ResponseWriter, *http.Request) {}))
	r.Route(t, "web", "shop.example", "/", "web")
	r.Policy(t, registry.ResourceOf(record.KindAccess, &pb.Access{
		Name: "web", Target: testxds.ServiceWeb(), Allow: []*pb.AccessRule{{Methods: []string{"POST"}}}, Rollout: &pb.Rollout{},
	}))
	r.Decide(t, record.KindAccess, rolloutRuns, registry.ProxyKey(registry.NamespaceOf("", ""), "edge-1"))
	const withdrawAfter = 15 * time.Second
	var leaderless atomic.Int64
	s := start(t, r, func(c *xds.Config) { c.Leaderless = func() time.Duration { return time.Duration(leaderless.Load()) } })
	e := runEnvoy(t, s.address)
	for _, step := range []struct {
		leaderless time.Duration
		want       int
	}{{withdrawAfter - 1, 403}, {withdrawAfter, 200}, {0, 403}} {
		leaderless.Store(int64(step.leaderless))
		wait.For(t, patience, fmt.Sprint(step), func() bool { code, _ := e.get("shop.example", "/"); return code == step.want })
		sample, err := s.Sample(r.View().RunningRollouts()[0].Key())
		if all := sample.GetProxies(); err != nil || len(all) != 1 || all[0].GetOnTrial() != (step.want == 403) || all[0].GetRecovering() != (step.want == 200) {
			t.Errorf("%v: the sample is %v (%v)", step, sample, err)
		}
	}
}
