package load

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
)

var web = registry.ServiceOf("", "", "web")

// twoRegions returns a view in which web has a capacity, and an instance here and in dc2.
func twoRegions() *registry.View {
	of := func(k record.Key, m proto.Message, flags uint64) record.Record {
		value, _ := proto.Marshal(m)
		return record.Record{Key: k, Value: value, Attributes: record.Attributes{Flags: flags}}
	}
	key := func(kind record.Kind, scope uint32, name string) record.Key {
		return record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: kind, Scope: scope, Name: name}
	}
	return registry.Build("dc1", record.Positions{}, slices.Values([]record.Record{
		of(record.Key{Kind: record.KindTenant, Name: "default"}, &pb.Tenant{}, 1),
		of(record.Key{Tenant: 1, Kind: record.KindNamespace, Name: "default"}, &pb.Namespace{}, 1),
		of(registry.RegionRecordKey([16]byte{2}), &pb.Region{Name: "dc2"}, 2),
		of(key(record.KindInstance, 1, "web/a"), &pb.Instance{Address: "10.1.0.1", Port: 80, Weight: 100}, 0),
		of(key(record.KindInstance, 2, "web/a"), &pb.Instance{Address: "10.2.0.1", Port: 80, Weight: 100}, 0),
		of(key(record.KindFailover, 0, "all"), &pb.FailoverPolicy{Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, Capacity: proto.Float64(10)}, 0),
	}))
}

// node does not lead, and can call one other node.
type node struct {
	local.Store
	other *Exchange
}

func (node) Leads() (bool, <-chan struct{}) { return false, nil }
func (node) Alive() []string                { return []string{"other"} }

func (n node) Call(_ context.Context, _ string, _ uint8, payload []byte) ([]byte, error) {
	return n.other.Handle(payload)
}

func TestExchange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		v, published := twoRegions(), make(chan plan.Loads, 4)
		cfg := Config{
			Here: &local.Region{Store: node{}}, View: func() *registry.View { return v }, Publish: func(l plan.Loads) { published <- l },
			Rates: func() map[registry.ServiceKey]float64 { return map[registry.ServiceKey]float64{web: 6} },
		}
		follower := New(cfg)
		go func() { _ = follower.Run(t.Context()) }()
		// The follower also plays dc2, which has linked one of the two tenants.
		cfg.Here = &local.Region{Store: node{other: follower}}
		cfg.Ask = func(context.Context, [16]byte, rpc.Method, []byte) ([]byte, error) {
			return follower.Answer([]uint32{1})
		}
		leader := &planner{term: newTerm(New(cfg)), view: v}
		collect := func(report *pb.LoadReport) {
			if err := leader.collect(t.Context(), v, plan.Loads{web: {Shares: map[uint32]float64{2: 1}}}, report); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			collect(&pb.LoadReport{Services: []*pb.ServiceDemand{{Service: 1, Tenant: 1, Rate: 1}, {Service: 2, Tenant: 2, Rate: 1}, {Service: 3, Tenant: 1, Rate: -1}}})
		}
		if got := <-published; got[web].Shares[2] != 1 || len(published) > 0 {
			t.Errorf("the follower published %v, and then %d more", got, len(published))
		}
		if rate, demands, own := leader.smoothed()[web], leader.peers[2].demands, leader.problemOf(web, 1); rate != 12 || len(demands) != 1 || len(own.Options) != 2 {
			t.Errorf("the leader has the rate %g, the demands %v and the problem %+v", rate, demands, own)
		}

		time.Sleep(2 * expiry)
		if len(published) > 0 {
			t.Errorf("without a leader, the follower published %v", <-published)
		}
		if _, err := follower.Answer(nil); !fault.Is(err, fault.Unavailable) {
			t.Errorf("an expired report: %v", err)
		}
		if collect(nil); len(leader.problemOf(web, 1).Options) != 1 {
			t.Error("a region that does not report can take a spill")
		}
	})
}

func TestBusiest_KeepsRoomForEachTenant(t *testing.T) {
	rates := map[registry.ServiceKey]float64{web: 1}
	for n := range maxServices {
		rates[registry.ServiceOf("large", "", fmt.Sprint(n))] = float64(2 + n)
	}
	if got := busiest(rates); len(got) != maxServices || !slices.Contains(got, web) || slices.Contains(got, registry.ServiceOf("large", "", "0")) {
		t.Errorf("got %d services, the last of which is %v", len(got), got[len(got)-1])
	}
}

func TestRestart_KeepsTheSharesUntilReportsArrive(t *testing.T) {
	file := filepath.Join(t.TempDir(), "shares")
	bubble.Test(t, func(t *testing.T) {
		var published plan.Loads
		cfg := Config{File: file, Publish: func(l plan.Loads) { published = l }, Rates: func() map[registry.ServiceKey]float64 { return nil }}
		x, report := New(cfg), &pb.LoadReport{Services: []*pb.ServiceDemand{{Service: 1, Tenant: 1, Rate: 20}}}
		x.set(plan.Loads{web: {Rate: 20, Shares: map[uint32]float64{1: 0.4, 2: 0.6}}}, report)
		x.save()

		published = nil
		leader := newTerm(New(cfg))
		if answer, err := leader.Answer([]uint32{1}); len(answer) == 0 || published[web] == nil || published[web].Shares[1] != 0.4 {
			t.Fatalf("after a restart: shares %v, demand %q, %v", published, answer, err)
		}
		time.Sleep(warmUp)
		if !leader.holds(published) {
			t.Error("it does not wait for the report of dc2")
		}
		leader.peers[2] = peerReport{}
		if rate := leader.smoothed()[web]; leader.holds(published) || rate != 20 {
			t.Errorf("while clients reconnect, it must plan with the earlier rate, and has %g", rate)
		}
		time.Sleep(reconnectWithin)
		if rate := leader.smoothed()[web]; rate >= 20 {
			t.Errorf("the rate stays at %g without clients", rate)
		}
	})
}
