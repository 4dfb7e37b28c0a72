package resources

import (
	"testing"

	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

func TestMarks_RoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		version, m := rapid.Uint64().Draw(t, "version"), Marks{rapid.Uint64().Draw(t, "security"), rapid.Uint64().Draw(t, "holds"), rapid.Uint64().Draw(t, "generation")}
		if v, got := ParseMarks(m.Text(version)); v != version || got != m {
			t.Fatalf("%s is read as %x %v", m.Text(version), v, got)
		}
		listener, n := GatewayName("a", "b")+rapid.SampledFrom([]string{"web", "http3"}).Draw(t, "listener"), rapid.IntRange(0, Slots-1).Draw(t, "slot")
		if l, got, ok := ParseSlotName(SlotName(listener+http3Suffix, n)); !ok || l != listener || got != n {
			t.Fatalf("slot %d of %s is read as %d of %s", n, listener, got, l)
		}
		if name := SlotName(listener, n) + rapid.String().Draw(t, "suffix"); name != "" {
			if l, got, ok := ParseSlotName(name); ok && (SlotName(l, got) != name || got >= Slots) {
				t.Fatalf("%q is read as %d of %s", name, got, l)
			}
		}
	})
}

func TestDialectOf(t *testing.T) {
	for version, want := range map[string]uint32{"": 0, "1.4.0": 37, "1.37.9": 37, "1.38.3": 38, "1.39.0": 39, "1.40.0": 0, "1.41.0": 0, "2.0.0": 0} {
		if got := DialectOf(version).Minor; got != want {
			t.Errorf("%q: %d, want %d", version, got, want)
		}
	}
}

func TestVirtualHost_MarksLimitsAndTransforms(t *testing.T) {
	removing := func(header string) ir.Policies {
		return ir.Policies{Transform: &pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{header}}}}}
	}
	limited := ir.Policies{Limit: &pb.LimitLevels{Levels: []*pb.Limit{{}}}}
	for _, d := range []Dialect{{}, {Builtin: true}} {
		w, err := d.HostWriter(ir.RoleEdge, "default")
		if err != nil {
			t.Fatal(err)
		}
		seen := map[uint64]bool{}
		for n, p := range []ir.Policies{{}, removing("a"), removing("b"), limited} {
			routes := []ir.Route{{Name: "all", Prefix: "/", Cluster: "web", Target: "web", Policies: p}}
			r, err := w.VirtualHost(ir.Host{Name: "*", Domains: []string{"*"}, Routes: routes}, exists)
			if err != nil || seen[r.Marks.Holds] || (r.Marks.Holds == 0) != (n == 0) || r.Marks.Security != 0 {
				t.Fatalf("policies %d: got %+v, %v", n, r.Marks, err)
			}
			seen[r.Marks.Holds] = true
		}
	}
}
