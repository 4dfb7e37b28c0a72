package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/placement"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

var allRetained = placement.Selection{Tenant: 1, Namespace: 1}

func denial(name string) record.Key { return placed(record.KindIntention, name) }

// withDenials runs fn with three regions. The first is the home of a config entry and two intentions.
func withDenials(t *testing.T, fn func(w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		a.do(writing(putOf(denial("kept"), "deny"), putOf(denial("old"), "deny"), putOf(config("app"), "1")))
		w.converge(time.Minute)
		fn(w, a, b, c)
	})
}

// awaitRetained waits until the retained records are the given ones, as NAME:REASON.
func (s *site) awaitRetained(within time.Duration, want string) {
	s.w.t.Helper()
	s.w.until(within, fmt.Sprintf("%s retains %q", s.name, want), func() bool {
		all, _, err := s.fed().placements.ListRetained(allRetained, "")
		var got []string
		for _, r := range all {
			got = append(got, r.Record.Key.Name+":"+r.Reason)
		}
		return err == nil && strings.Join(got, " ") == want
	})
}

// exportConfig changes the selector and the audience of the config channel.
func (s *site) exportConfig(selector record.Selector, audience ...[16]byte) {
	s.do(record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: record.Channel{
		ID: uint32(record.ClassConfig), Name: "all", Class: record.ClassConfig, Projection: record.ProjectionFull, Selector: selector, Audience: audience,
	}}})
}

func TestRetain_FollowAnAdoptionFromARemovedHome(t *testing.T) {
	withDenials(t, func(w *world, a, b, c *site) {
		w.isolate(a, true)
		for _, s := range []*site{b, c} {
			s.do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: a.id, Removed: true}})
			s.awaitRetained(time.Minute, "kept:peer-removed old:peer-removed")
		}
		b.adopts(b, time.Minute, "")
		b.delete(denial("old"))
		time.Sleep(time.Second) // virtual: the deletion arrives before the region follows
		c.adopts(b, time.Minute, "")
		c.awaitRetained(10*time.Second, "")
		if !c.has(b, config("app"), "1") || !c.has(b, denial("kept"), "deny") || c.has(a, denial("old"), "deny") {
			w.t.Errorf("shown are %v", c.shown(b))
		}
	})
}

// The state machine cannot import the messages, so it has its own copy of the field numbers.
func TestRetain_WithoutAnyPolicy(t *testing.T) {
	for _, c := range []struct {
		kind  record.Kind
		value proto.Message
		want  bool
	}{
		{record.KindService, &pb.Service{Name: "a", FailClosed: true}, false},
		{record.KindService, &pb.Service{Name: "a", Tls: &pb.BackendTLS{}}, true},
		{record.KindRoute, &pb.Route{Name: "a", Service: "b"}, false},
		{record.KindRoute, &pb.Route{Name: "a", Answer: &pb.Answer{}}, true},
		{record.KindRoute, &pb.Route{Name: "a", Redirect: &pb.Redirect{}}, true},
		{record.KindGateway, &pb.Gateway{Name: "a"}, false},
	} {
		value, err := proto.Marshal(c.value)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := new(state.Protection).Needs(state.NewMemory(), placed(c.kind, "a"), value); err != nil || got != c.want {
			t.Errorf("%v is retained: %v, %v", c.value, got, err)
		}
	}
}
