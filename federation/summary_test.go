package federation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/registry"
)

// viewer gives the views of a region that has them, nil of one that has none.
func (s *site) viewer() func() *registry.View {
	if !s.w.views {
		return nil
	}
	return s.store.View
}

// regional writes a record of this region that a view decodes.
func (s *site) regional(kind record.Kind, name string, m proto.Message) {
	s.w.t.Helper()
	value, err := local.Encode(m)
	if err != nil {
		s.w.t.Fatal(err)
	}
	k := instance(name)
	k.Kind = kind
	s.put(k, string(value))
}

func (s *site) serves(name, zone string) {
	s.w.t.Helper()
	s.regional(record.KindInstance, name, &pb.Instance{Address: "10.0.0.1", Port: 80, Zone: zone})
	s.regional(record.KindCheck, name+"/tcp", &pb.Check{Type: pb.CheckType_CHECK_TYPE_TCP})
	s.turns(name, pb.Health_HEALTH_PASSING)
}

func (s *site) turns(name string, h pb.Health) {
	s.w.t.Helper()
	s.regional(record.KindCheckStatus, name+"/tcp", &pb.CheckStatus{Health: h})
}

// summarizes offers a channel of summaries to some regions.
func (s *site) summarizes(audience ...string) {
	s.w.t.Helper()
	doc := &pb.Channel{Name: "all", Class: "summaries", Projection: "summary", Audience: audience}
	if _, err := s.fed().Admin().SetChannel(context.Background(), doc, record.Writer{}); err != nil {
		s.w.t.Fatal(err)
	}
}

// summary is what is shown of a service of another region: of each zone, how many of its instances serve.
func (s *site) summary(o *site, service string) string {
	v := s.viewer()()
	var zones []string
	for _, x := range v.Summaries(registry.ServiceOf("", "", service)) {
		if x.Alias != s.alias(o) || x.Origin.Home != o.id || x.Origin.HomeRevision == 0 {
			s.w.t.Errorf("%s has a summary of alias %d, origin %+v", s.name, x.Alias, x.Origin)
		}
		for _, z := range x.Capacity.GetZones() {
			zones = append(zones, fmt.Sprintf("%s %d/%d", z.GetZone(), z.GetServing(), z.GetInstances()))
		}
	}
	return strings.Join(zones, ", ")
}

// summaryWrites notes from now on when this region writes summaries, and gives them.
func (s *site) summaryWrites() func() []time.Time {
	var times []time.Time
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.lateness = func(op *record.Op) {
		s.store.mu.Lock()
		defer s.store.mu.Unlock()
		if isSummary(op) {
			times = append(times, time.Now())
		}
	}
	return func() []time.Time {
		s.store.mu.Lock()
		defer s.store.mu.Unlock()
		return slices.Clone(times)
	}
}

func isSummary(op *record.Op) bool {
	return op.Type == record.OpTxn && len(op.Txn.Then) > 0 && op.Txn.Then[0].Key.Kind == record.KindSummary
}

// requireSpaced checks that there were some writes, and none sooner after another than may be.
func requireSpaced(t *testing.T, writes []time.Time) {
	t.Helper()
	if len(writes) < 3 || len(writes) > 12 {
		t.Errorf("%d writes in 10 s", len(writes))
	}
	for i := 1; i < len(writes); i++ {
		if d := writes[i].Sub(writes[i-1]); d < time.Second {
			t.Errorf("a summary was written %s after another", d)
		}
	}
}

// failNextSummary fails the next write of a summary, and tells when it did.
func (s *site) failNextSummary() *atomic.Bool {
	failed := new(atomic.Bool)
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.refuse = func(op *record.Op) error {
		if !isSummary(op) || failed.Swap(true) {
			return nil
		}
		return errors.New("the leader changed")
	}
	return failed
}
