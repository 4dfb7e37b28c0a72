//go:build integration

package server

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/test/testutil/memregion"
)

// endpoints checks the next change, which must be for one service target.
func (s *subscriber) endpoints(want string) {
	s.t.Helper()
	updates := s.changed()
	var value struct {
		Endpoints []struct {
			Instance, Region string
			Priority         int
			Share            float64
		}
	}
	if err := json.Unmarshal([]byte(updates[0].GetEntries()[0].GetValue()), &value); err != nil || len(updates) != 1 || !updates[0].GetReplace() {
		s.t.Fatalf("%v, %v", updates, err)
	}
	var got []string
	for _, e := range value.Endpoints {
		got = append(got, fmt.Sprintf("%d %s/%s %v", e.Priority, e.Region, e.Instance, e.Share))
	}
	if strings.Join(got, ", ") != want {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

func (h subscribeNode) services(t *testing.T) {
	register := func(in *pb.Instance) {
		in.Service, in.Port = "web", 80
		if _, err := h.registry.RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{Instance: in}); err != nil {
			t.Fatal(err)
		}
	}
	tagged := serviceTarget("web")
	tagged.Tag = "v2"
	all, some := newSubscriber(t, serviceTarget("web")).open(t.Context(), h.conn), newSubscriber(t, tagged).open(t.Context(), h.conn)
	all.endpoints("")
	some.endpoints("")
	register(&pb.Instance{Id: "a", Address: "10.0.0.1", Weight: 1, Zone: "z1"})
	all.next(`0 replace web={"protocol":"http","last_known":false,"endpoints":[` +
		`{"instance":"a","address":"10.0.0.1","port":80,"weight":1,"share":1,"priority":0,"health":"passing","region":"dc1","zone":"z1"}]}`)
	some.endpoints("") // the protocol is now known

	// Neither of these changes the result.
	register(&pb.Instance{Id: "a", Address: "10.0.0.1", Weight: 1, Zone: "z1", Tags: []string{"v1"}})
	h.register(t, "db", "a", "10.0.0.9", 5432)

	register(&pb.Instance{Id: "b", Address: "10.0.0.2", Weight: 3, Zone: "z2", Tags: []string{"v2"}})
	all.endpoints("0 dc1/a 0.25, 0 dc1/b 0.75")
	some.endpoints("0 dc1/b 1")
	all.req.Targets[0].Zone = "z2"
	all.open(t.Context(), h.conn).endpoints("0 dc1/b 0.75, 0 dc1/a 0.25")
	if _, err := h.registry.DeregisterInstance(t.Context(), &pb.DeregisterInstanceRequest{Service: "web", Id: "b"}); err != nil {
		t.Fatal(err)
	}
	all.endpoints("0 dc1/a 1")
	some.endpoints("")
}

// changingReach is the state of other regions, as a test sets it.
type changingReach struct {
	mu      sync.Mutex
	now     *plan.Reach
	changed chan struct{}
}

func (r *changingReach) configure(c *Config) {
	r.changed = make(chan struct{})
	c.Reach = func() *plan.Reach {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.now
	}
	c.ReachChanged = func() <-chan struct{} {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.changed
	}
}

func (r *changingReach) set(now *plan.Reach) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.now, r.changed = now, make(chan struct{})
}

// A region that becomes unreachable changes the endpoints without a revision.
func TestSubscribe_FollowsTheReachOfRegions(t *testing.T) {
	var reach changingReach
	h := twoRegions(t, reach.configure)
	dc3 := [16]byte{3}
	op, err := memregion.PutRegionOp(&pb.Region{Id: registry.RegionRecordKey(dc3).Name, Name: "dc3"}, 3)
	if err != nil {
		t.Fatal(err)
	}
	h.region.Do(op)
	far := ofDC2(t, record.KindInstance, registry.InstanceName("web", "c"), &pb.Instance{Service: "web", Id: "c", Address: "10.3.0.1", Port: 80})
	far.Key.Scope, far.Origin.Home = 3, dc3
	h.region.Do(record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{
		Type: record.TxnPut, Key: record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindRoute, Name: "any"},
	}}}}, record.Event{Type: record.EventPut, Record: far})

	s := newSubscriber(t, serviceTarget("web")).open(t.Context(), h.conn)
	s.endpoints("0 dc1/a 0.5, 0 dc1/z 0.5, 1 dc2/a 0.5, 1 dc2/b 0.5, 2 dc3/c 1")
	reach.set(&plan.Reach{Regions: []plan.RegionReach{{ID: [16]byte{2}, State: plan.StateSuspect}}})
	reach.set(&plan.Reach{Regions: []plan.RegionReach{{ID: [16]byte{2}, State: plan.StateAway}}})
	s.endpoints("0 dc1/a 0.5, 0 dc1/z 0.5, 1 dc3/c 1, 2 dc2/a 0.5, 2 dc2/b 0.5")
}
