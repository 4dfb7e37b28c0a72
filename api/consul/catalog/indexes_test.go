package catalog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/valid"
)

var defaultNamespace = registry.NamespaceOf("", "")

func emptyView() *registry.View {
	b := registry.NewBuilder("dc1")
	first := record.Attributes{Flags: 1}
	b.Add(record.Record{Key: record.Key{Shard: record.ShardSystem, Kind: record.KindTenant, Scope: record.KindTenant.Row().Scope, Name: "default"}, Attributes: first})
	b.Add(record.Record{
		Key:        record.Key{Shard: record.ShardSystem, Tenant: 1, Kind: record.KindNamespace, Scope: record.KindNamespace.Row().Scope, Name: "default"},
		Attributes: first,
	})
	return b.View(record.Positions{System: 1, Data: 1})
}

// write registers or removes the one instance of a service.
func write(t *testing.T, x *indexes, service string, remove bool) uint64 {
	t.Helper()
	value, err := proto.Marshal(&pb.Instance{Address: "10.0.0.1", Port: 80})
	if err != nil {
		t.Fatal(err)
	}
	revision := x.view.At().Data + 1
	event := record.Event{Type: record.EventPut, Record: record.Record{
		Key:   record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance, Scope: record.ScopeRegion, Name: service + "/a"},
		Value: value, ModifyRevision: revision,
	}}
	if remove {
		event.Type = record.EventDelete
	}
	x.advance(x.view.Next([]record.Commit{{Position: record.Position{Shard: record.ShardData, Revision: revision}, Events: []record.Event{event}}}))
	return revision
}

func healthOf(service string) topic {
	return topic{place: local(defaultNamespace), kind: serviceHealth, name: service}
}

// Forgetting topics may raise an index, but must neither lower it nor hide a change.
func TestIndexes_AreBoundedAndNeverDecrease(t *testing.T) {
	x := newIndexes(nil)
	x.limit = 32
	x.advance(emptyView(), registry.Changes{All: true})
	random := rand.New(rand.NewPCG(1, 2))
	present, seen := map[string]bool{}, map[string]uint64{}
	for range 1000 {
		service := fmt.Sprint("s", random.IntN(60))
		seen[service] = write(t, x, service, present[service])
		present[service] = !present[service]
		if len(x.changes) > x.limit {
			t.Fatalf("%d topics are remembered", len(x.changes))
		}
		for name, before := range seen {
			s := x.state(healthOf(name), nil)
			if s.index < before || s.index > s.latest {
				t.Fatalf("the index of %s went from %d to %d at revision %d", name, before, s.index, s.latest)
			}
			seen[name] = s.index
		}
	}
}

func TestIndexes_WakeOnlyTheirTopic(t *testing.T) {
	x := newIndexes(nil)
	x.advance(emptyView(), registry.Changes{All: true})
	w := x.watch(healthOf("web"))
	changed := x.state(healthOf("web"), w).changed
	for _, service := range []string{"db", "web"} {
		write(t, x, service, false) // on the same derived node
		woken := false
		select {
		case <-changed:
			woken = true
		default:
		}
		if woken != (service == "web") {
			t.Errorf("a change of %s: woken is %v", service, woken)
		}
	}
	if x.release(w); len(x.watches) != 0 {
		t.Errorf("%d watches are left", len(x.watches))
	}
}

type countingFollower struct{ calls int }

func (f *countingFollower) Follow(context.Context, func(*registry.View, registry.Changes) error) error {
	f.calls++
	return nil
}

func TestIndexes_FollowNothingWithoutARequest(t *testing.T) {
	var f countingFollower
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := newIndexes(&f).run(ctx); err != nil || f.calls != 0 {
		t.Errorf("%d calls of Follow, %v", f.calls, err)
	}
}

func TestDerivedNodes_AreLabelsThatGiveTheAddress(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for i := range 500 {
		raw := make([]byte, 4+12*(i%2))
		for k := range raw {
			raw[k] = byte(random.IntN(256) * random.IntN(2))
		}
		addr, _ := netip.AddrFromSlice(raw)
		if name := nodeOfAddress(addr); !valid.IsLabel(name) || addressOfNode(name) != addr {
			t.Fatalf("%s is node %q, whose address is %s", addr, name, addressOfNode(name))
		}
	}
}

func TestIndexes_CountDrains(t *testing.T) {
	v, _ := emptyView().Next([]record.Commit{{
		Position: record.Position{Shard: record.ShardSystem, Revision: 7},
		Events:   []record.Event{{Type: record.EventPut, Record: record.Record{Key: registry.DrainKey, ModifyRevision: 7}}},
	}})
	x := newIndexes(nil)
	x.advance(v, registry.Changes{All: true})
	if got := x.state(healthOf("web"), nil).index; got != 8 {
		t.Errorf("got index %d, want 8", got)
	}
}
