package placement

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/testfederation"
)

var (
	dc1, dc2, dc3 = [16]byte{1}, [16]byte{2}, [16]byte{3}
	remote        = [16]byte{22} // the tenant `default` of dc2
)

// newTable returns the Table of dc1, whose names are its own but for eu/, which are dc2's. By dc2 those of own/ are dc2's too. dc1
// shows three values of configuration of dc2, which shows two of dc1, but not own/1.
func newTable(t *testing.T) *Table {
	t.Helper()
	s := testfederation.New(t, dc1, "dc1")
	peers := s.Peers(map[string][16]byte{"dc2": dc2, "dc3": dc3})
	tb := New(s.Here, peers)
	if err := tb.LinkTenant(t.Context(), dc2, remote, 1, record.Writer{}); err != nil {
		t.Fatal(err)
	}
	s.Place("", dc1)
	s.Place("eu/", dc2)
	s.Place("eu/north/", dc2)
	said := func(prefix string, home [16]byte) record.FeedItem {
		value, err := local.Encode(&pb.Placement{Namespace: "default", Prefix: prefix, Home: hex.EncodeToString(home[:])})
		if err != nil {
			t.Fatal(err)
		}
		return testfederation.Item(remote, record.KindPlacement, hex.EncodeToString(remote[:])+"/default/"+prefix, value)
	}
	theirs := func(kind record.Kind, name string) record.FeedItem {
		return testfederation.Item(remote, kind, name, []byte("dc2's"))
	}
	s.Import(dc2, record.Channel{ID: 1, Name: "all", Class: record.ClassControl, Projection: record.ProjectionFull},
		said("", dc1), said("eu/", dc2), said("own/", dc2))
	s.Import(dc2, record.Channel{ID: 2, Name: "all", Class: record.ClassConfig, Projection: record.ProjectionFull},
		theirs(record.KindConfig, "eu/1"), theirs(record.KindConfig, "eu/2"), theirs(record.KindConfig, "eu/north/1"),
		theirs(record.KindInstance, "web/1"))
	for _, name := range []string{"app/1", "app/2", "own/1"} {
		s.Put(record.KindConfig, name, []byte("dc1's"))
	}
	return tb
}

// The records that a change hides are counted before it is made: those of this region only where another one shows them.
func TestHides(t *testing.T) {
	tb := newTable(t)
	two := map[record.Kind]int{record.KindConfig: 2}
	for _, tt := range []struct {
		prefix, home string // no home: the placement is removed
		want         []Hidden
	}{
		{"eu/", "dc2", nil},
		{"eu/", "dc1", []Hidden{{Region: "dc2", Records: two}}},
		{"eu/", "", []Hidden{{Region: "dc2", Records: two}}},
		{"eu/north/", "", nil}, // the next shorter prefix has the same home
		{"app/", "dc3", []Hidden{{Region: "dc1", Own: true, Records: two}}},
		{"own/", "dc2", nil},
		{"", "dc2", []Hidden{{Region: "dc1", Own: true, Records: two}}},
	} {
		got, err := tb.Hides(1, 1, &pb.Placement{Prefix: tt.prefix, Home: tt.home}, tt.home == "")
		if err != nil || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%q to %q hides %v, %v; want %v", tt.prefix, tt.home, got, err, tt.want)
		}
	}
	if _, err := tb.Hides(1, 1, &pb.Placement{Home: "dc9"}, false); !fault.Is(err, fault.NotFound) {
		t.Errorf("an unknown home: %v", err)
	}
}

// What ends with the exchange is counted, but for instances.
func TestShown(t *testing.T) {
	tb := newTable(t)
	for _, tt := range []struct {
		region [16]byte
		tenant uint32
		want   int
	}{{dc2, 0, 3}, {dc2, 1, 3}, {dc2, 2, 0}, {dc3, 0, 0}} {
		got, err := tb.Shown(tt.region, tt.tenant)
		if err != nil || got.Records[record.KindConfig] != tt.want || got.Records[record.KindInstance] != 0 {
			t.Errorf("of region %d under tenant %d are shown %v, %v; want %d", tt.region[0], tt.tenant, got, err, tt.want)
		}
	}
}

func TestLinked(t *testing.T) {
	tb := newTable(t)
	linked := func(region [16]byte, tenant uint32, want [16]byte) {
		t.Helper()
		got, found, err := tb.Linked(region, tenant)
		if err != nil || got != want || found != (want != [16]byte{}) {
			t.Errorf("tenant %d is linked to %x of region %d, %v, %v; want %x", tenant, got, region[0], found, err, want)
		}
	}
	linked(dc2, 1, remote)
	linked(dc2, 2, [16]byte{})
	linked(dc3, 1, [16]byte{})
	linked([16]byte{9}, 1, [16]byte{})
	if err := tb.LinkTenant(t.Context(), dc2, remote, 0, record.Writer{}); err != nil {
		t.Fatal(err)
	}
	linked(dc2, 1, [16]byte{})
}

// Placements name tenants and regions as this region does, and a disagreement is what a peer says otherwise.
func TestPlacements(t *testing.T) {
	tb := newTable(t)
	all, err := tb.Placements(func(id uint32) string { return fmt.Sprint("tenant ", id) })
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range all {
		got = append(got, fmt.Sprintf("%s %s/%s: %s, epoch %d", p.GetTenant(), p.GetNamespace(), p.GetPrefix(), p.GetHome(), p.GetEpoch()))
	}
	want := []string{"tenant 1 default/: dc1, epoch 1", "tenant 1 default/eu/: dc2, epoch 1", "tenant 1 default/eu/north/: dc2, epoch 1"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("placements %q, want %q", got, want)
	}
	r, release, err := tb.here.Store.Pin()
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	disagreements, err := tb.Disagreements(r)
	if err != nil || len(disagreements) != 1 || disagreements[0].GetRegion() != "dc2" || disagreements[0].GetAbout() != `namespace default, prefix "own/"` {
		t.Errorf("disagreements %v, %v", disagreements, err)
	}
}

func TestShadowing_IgnoresEqualPolicies(t *testing.T) {
	s := testfederation.New(t, dc1, "dc1")
	tb := New(s.Here, s.Peers(map[string][16]byte{"dc2": dc2}))
	if err := tb.LinkTenant(t.Context(), dc2, remote, 1, record.Writer{}); err != nil {
		t.Fatal(err)
	}
	intention := func(tenant string, action pb.IntentionAction) []byte {
		value, err := local.Encode(&pb.Intention{
			Tenant: tenant, Source: "web", Destination: "db", Action: action, Description: tenant, Consul: &pb.ConsulIntention{Id: tenant},
		})
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	allow, deny := pb.IntentionAction_INTENTION_ACTION_ALLOW, pb.IntentionAction_INTENTION_ACTION_DENY
	s.Put(record.KindIntention, "equal", intention("default", deny))
	s.Put(record.KindIntention, "differs", intention("default", allow))
	s.Import(dc2, record.Channel{ID: 2, Name: "all", Class: record.ClassConfig, Projection: record.ProjectionFull},
		testfederation.Item(remote, record.KindIntention, "equal", intention("theirs", deny)),
		testfederation.Item(remote, record.KindIntention, "differs", intention("theirs", deny)))
	got, err := tb.Shadowing(1, 1, &pb.Placement{Namespace: "default", Home: "dc2"})
	if err != nil || len(got) != 1 || got[0].Name != "differs" {
		t.Errorf("got %v, %v; want only the intention that differs", got, err)
	}
}
