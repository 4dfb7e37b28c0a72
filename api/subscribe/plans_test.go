package subscribe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// settableViews has the view that a test sets. It reports no changes.
type settableViews struct {
	Views
	view atomic.Pointer[registry.View]
	// onRead, if set, is called by the next call of View.
	onRead atomic.Pointer[func()]
}

func (s *settableViews) View() *registry.View {
	if f := s.onRead.Swap(nil); f != nil {
		(*f)()
	}
	return s.view.Load()
}

func (*settableViews) Follow(ctx context.Context, _ func(*registry.View, registry.Changes) error) error {
	<-ctx.Done()
	return nil
}

// setZones gives the service web one instance in each zone, with the zone as its tag.
func (s *settableViews) setZones(t *testing.T, zones ...string) {
	records := []record.Record{
		{Key: record.Key{Kind: record.KindTenant, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
		{Key: record.Key{Tenant: 1, Kind: record.KindNamespace, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
	}
	for i, zone := range zones {
		value, err := proto.Marshal(&pb.Instance{Service: "web", Id: zone, Address: fmt.Sprint("10.0.0.", i+1), Port: 80, Zone: zone, Tags: []string{zone}})
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, record.Record{Value: value, Version: 1, Key: record.Key{
			Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance, Scope: record.ScopeRegion, Name: registry.InstanceName("web", zone),
		}})
	}
	s.view.Store(registry.Build("dc1", record.Positions{Data: uint64(len(zones))}, slices.Values(records)))
}

func newTestPlans(t *testing.T, zones ...string) (*plans, *settableViews) {
	views := &settableViews{}
	views.setZones(t, zones...)
	return newPlans(Config{
		Views: views, RegionName: "dc1", Reach: func() *plan.Reach { return nil }, ReachChanged: func() <-chan struct{} { return nil },
	}), views
}

func joinService(ctx context.Context, p *plans, service string, o variant) (*subscription, *result) {
	s := &subscription{namespace: registry.NamespaceOf("", ""), inbox: newInbox()}
	return s, p.join(ctx, s, &target{SubscribeTarget: &pb.SubscribeTarget{Port: o.port, Tag: o.tag, Zone: o.zone}, names: []name{{stored: service}}})
}

func TestPlans_ShareVariantsThatMakeNoDifference(t *testing.T) {
	p, views := newTestPlans(t, "a", "b")
	got, variants := map[*subscription]*result{}, map[*subscription]variant{}
	for _, text := range []string{"", "a", "b", "c", "d", "e"} {
		for _, o := range []variant{{zone: text}, {tag: text}, {port: text}} {
			s, r := joinService(t.Context(), p, "web", o)
			t.Cleanup(func() { p.leave(s) })
			got[s], variants[s] = r, o
		}
	}
	check := func(want int) {
		t.Helper()
		distinct := map[*result]bool{}
		for s, o := range variants {
			key := registry.ServiceOf("", "", "web")
			alone, _ := plan.For(views.View(), nil, plan.Client{Region: "dc1", Zone: o.zone}, plan.Query{Service: key, Port: o.port, Tag: o.tag})
			for _, r := range s.inbox.take(nil).services {
				got[s] = r
			}
			if value := got[s].entry.GetValue(); value != serviceEntry("web", &alone, func(*plan.Endpoint) *pb.Instance { return nil }).GetValue() {
				t.Errorf("%+v: %s", o, value)
			}
			distinct[got[s]] = true
		}
		if len(distinct) != want {
			t.Errorf("%d results, want %d", len(distinct), want)
		}
	}
	check(7) // no option, two zones, two tags, an unknown tag and an unknown port
	views.setZones(t, "a", "b", "c")
	p.refreshAll(false)
	check(9)
}

func TestPlans_DiscardTheResultsOfFormerMembers(t *testing.T) {
	zones := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	p, _ := newTestPlans(t, zones...)
	stays, _ := joinService(t.Context(), p, "web", variant{})
	defer p.leave(stays)
	for _, zone := range zones {
		s, _ := joinService(t.Context(), p, "web", variant{zone: zone})
		p.leave(s)
	}
	x := p.services[registry.ServiceOf("", "", "web")]
	x.planning.Lock()
	defer x.planning.Unlock()
	if len(x.results) > 5 {
		t.Errorf("%d results for one member", len(x.results))
	}
}

func TestPlans_PlanningDoesNotBlockOthers(t *testing.T) {
	p, views := newTestPlans(t, "a")
	web, _ := joinService(t.Context(), p, "web", variant{})
	planning, release, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	defer close(release)
	block := func() {
		close(planning)
		<-release
	}
	views.onRead.Store(&block)
	go p.refreshAll(true)
	<-planning
	go func() {
		defer close(done)
		db, _ := joinService(t.Context(), p, "db", variant{})
		p.leave(web)
		p.leave(db)
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Error("joining and leaving wait for the plan of a service")
	}
}

func TestPlans_FollowTheObservedHealth(t *testing.T) {
	stored, _ := newTestPlans(t, "dead", "live")
	observed, cfg := &settableViews{}, stored.cfg
	observed.setZones(t, "live")
	cfg.Observed = observed
	p := newPlans(cfg)
	s, r := joinService(t.Context(), p, "web", variant{})
	defer p.leave(s)
	if value := r.entry.GetValue(); strings.Contains(value, "dead") || !strings.Contains(value, "live") {
		t.Errorf("got %s", value)
	}
}
