package engines

import (
	"sync"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
)

// reaches is the state of the regions, set by tests.
type reaches struct {
	mu      sync.Mutex
	reach   *plan.Reach
	changed chan struct{}
}

func newReaches() *reaches { return &reaches{changed: make(chan struct{})} }

func (r *reaches) Reach() *plan.Reach {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reach
}

func (r *reaches) ReachChanged() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

func (r *reaches) set(next *plan.Reach) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reach = next
	close(r.changed)
	r.changed = make(chan struct{})
}

const (
	up, suspect, away = plan.StateUp, plan.StateSuspect, plan.StateAway
)

// Real clients follow the order of regions and reject nothing.
func TestReach_ClientsFollow(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Peers(t, 2)
	two, three := runBackend(t, "two"), runBackend(t, "three")
	r.ImportedFrom(t, 2, "web", two.Port)
	r.ImportedFrom(t, 3, "web", three.Port)
	grpcTwo, grpcThree := testxds.GRPCBackend(t), testxds.GRPCBackend(t)
	r.ImportedFrom(t, 2, "greeter", grpcTwo)
	r.ImportedFrom(t, 3, "greeter", grpcThree)
	r.Route(t, "shop", "shop.example", "/", "web")
	known := newReaches()
	known.set(testxds.ReachOf(up, up))
	s := start(t, r, func(c *xds.Config) { c.Reaches = known })
	e, c := runEnvoy(t, s.address), testxds.GRPCClient(t, "greeter", s.address)
	follow := func(what, body string, port int) {
		t.Helper()
		wait.For(t, patience, what, func() bool {
			for range 10 {
				code, got := e.get("shop.example", "/")
				p, err := testxds.Call(c)
				if code != 200 || got != body+" /" || err != nil || p != port {
					return false
				}
			}
			return true
		})
	}
	follow("the nearer region", "two", grpcTwo)
	known.set(testxds.ReachOf(away, up))
	follow("it is away", "three", grpcThree)
	known.set(testxds.ReachOf(suspect, up))
	follow("it is heard of again, not all is well", "two", grpcTwo)
	island := testxds.ReachOf(away, up)
	island.Island = true
	known.set(island)
	s.acknowledged(t)
	follow("this region is an island: nobody is demoted", "two", grpcTwo)
	known.set(testxds.ReachOf(away, away))
	follow("all are away: the order stays, nobody is withdrawn", "two", grpcTwo)
	requireNoNacks(t, s)
}

// A tier keeps all requests while one of its endpoints is healthy.
func TestEnvoy_PartlyHealthyTierKeepsItsRequests(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Peers(t, 1)
	here, there := runBackend(t, "here"), runBackend(t, "there")
	r.Register(t, "web", here.Port)
	for n := range 9 {
		r.Register(t, "web", 1+n, func(in *pb.Instance) { in.Checks = []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}} })
	}
	r.ImportedFrom(t, 2, "web", there.Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	for range 200 {
		if code, body := e.get("shop.example", "/"); code != 200 || body != "here /" {
			t.Fatalf("%d %s", code, body)
		}
	}
	if n := there.Hits.Load(); n != 0 {
		t.Errorf("the other region got %d requests", n)
	}
}

// The second retry goes to another region: the endpoints of the first tier are dead, but the registry does not know
// yet.
func TestEnvoy_RetriesInAnotherRegion(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Peers(t, 1)
	there := runBackend(t, "there")
	r.Register(t, "web", freePort(t))
	r.Register(t, "web", freePort(t))
	r.ImportedFrom(t, 2, "web", there.Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code != 0 && code != 404 })
	for range 50 {
		if code, body := e.get("shop.example", "/"); code != 200 || body != "there /" {
			t.Fatalf("%d %s", code, body)
		}
	}
}
