package channels

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/imports"
	"supercluster/federation/local"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testfederation"
)

var dc1, dc2 = [16]byte{1}, [16]byte{2}

// newSet returns the channels of dc1, which has none yet. Its peer is dc2.
func newSet(t *testing.T) (*Set, *testfederation.Store) {
	t.Helper()
	s := testfederation.New(t, dc1, "dc1")
	peers, ages := s.Peers(map[string][16]byte{"dc2": dc2}), progress.NewAges()
	links, err := imports.New(imports.Config{Here: s.Here, Peers: peers, Ages: ages})
	if err != nil {
		t.Fatal(err)
	}
	s.Place("", dc1)
	return New(s.Here, peers, ages, links), s
}

// list returns each channel as "region class name: records".
func list(t *testing.T, cs *Set) (all []string) {
	t.Helper()
	channels, err := cs.ChannelList()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range channels {
		all = append(all, fmt.Sprintf("%s %s %s: %d", c.GetRegion(), c.GetChannel().GetClass(), c.GetChannel().GetName(), c.GetRecords()))
	}
	return all
}

func TestSetChannel(t *testing.T) {
	cs, _ := newSet(t)
	for _, tt := range []struct {
		in    *pb.Channel
		kind  fault.Kind
		field string
		want  *pb.Channel
	}{
		{in: &pb.Channel{Name: "x", Class: "none"}, kind: fault.Invalid, field: "channel.class"},
		{in: &pb.Channel{Name: "x", Class: "endpoints", Projection: "summary"}, kind: fault.Invalid, field: "channel.projection"},
		{in: &pb.Channel{Name: "x", Class: "endpoints", Selector: []*pb.Term{{Kind: "nothing"}}}, kind: fault.Invalid, field: "kind"},
		{in: &pb.Channel{Name: "x", Class: "endpoints", Audience: []string{"dc9"}}, kind: fault.NotFound},
		{
			in:   &pb.Channel{Name: "x", Class: "endpoints", Selector: []*pb.Term{{Kind: "instance", Name: "web/"}, {Kind: "500"}}, Audience: []string{"dc2"}},
			want: &pb.Channel{Id: 1, Name: "x", Class: "endpoints", Projection: "full", Selector: []*pb.Term{{Kind: "instance", Name: "web/"}, {Kind: "500"}}, Audience: []string{"dc2"}},
		},
		{in: &pb.Channel{Name: "y", Class: "summaries"}, want: &pb.Channel{Id: 2, Name: "y", Class: "summaries", Projection: "summary"}},
	} {
		got, err := cs.SetChannel(t.Context(), tt.in, record.Writer{})
		if tt.want == nil {
			if f, ok := fault.As(err); !ok || f.Kind != tt.kind || f.Field != tt.field {
				t.Errorf("%v: %v, want %s of field %q", tt.in, err, tt.kind, tt.field)
			}
			continue
		}
		if got != nil {
			got.Generation = 0
		}
		if err != nil || !proto.Equal(got, tt.want) {
			t.Errorf("%v became %v, %v; want %v", tt.in, got, err, tt.want)
		}
	}
}

// The leader makes the channels that are missing, and they then carry what was written before.
func TestMakeFirst(t *testing.T) {
	cs, s := newSet(t)
	if _, err := cs.SetChannel(t.Context(), &pb.Channel{Name: "mine", Class: "config"}, record.Writer{}); err != nil {
		t.Fatal(err)
	}
	for i := range record.MaxBackfill + 1 { // more than one step
		s.Put(record.KindInstance, fmt.Sprint("web/", i), []byte("x"))
	}
	for range 2 {
		if err := cs.MakeFirst(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := cs.Backfill(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []string{"dc1 config mine: 0", "dc1 control all: 1", fmt.Sprintf("dc1 endpoints all: %d", record.MaxBackfill+1), "dc1 services all: 0"}
	got := list(t, cs)
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("channels %q, want %q", got, want)
	}
}

// A log keeps what is younger than a day, unless it is too long or too large.
func TestTrim(t *testing.T) {
	for _, tt := range []struct {
		name           string
		records, bytes uint64 // kept at most
		written        int
		age            time.Duration
		want           uint64 // first sequence in the log
	}{
		{"young", 1e6, 1e9, trimAtOnce, keepFeed - time.Minute, 1},
		{"old", 1e6, 1e9, trimAtOnce, keepFeed + time.Minute, trimAtOnce + 1},
		{"old and short", 1e6, 1e9, trimAtOnce - 1, keepFeed + time.Minute, 1},
		{"too long", 4, 1e9, 5, 0, 6},
		{"not too long", 5, 1e9, 5, 0, 1},
		{"too large", 1e6, 100, 5, 0, 6},
	} {
		cs, s := newSet(t)
		c, err := cs.SetChannel(t.Context(), &pb.Channel{Name: "all", Class: "endpoints"}, record.Writer{})
		if err == nil {
			err = cs.Backfill(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		for range tt.written {
			s.Put(record.KindInstance, "web/1", []byte("x"))
		}
		s.Here.Tuning.KeepRecords, s.Here.Tuning.KeepBytes = tt.records, tt.bytes
		s.Here.Now = func() time.Time { return time.Now().Add(tt.age) }
		if err := cs.Trim(t.Context()); err != nil {
			t.Fatal(err)
		}
		held, _, err := state.FeedStateOf(s.Rows(), state.AliasSelf, c.GetId())
		if err != nil || held.FloorSequence+1 != tt.want {
			t.Errorf("%s: the log begins with %d, %v; want %d", tt.name, held.FloorSequence+1, err, tt.want)
		}
	}
}

// Channels of a peer are listed with what is wrong with them, and an operator chooses what is shown of them.
func TestImported(t *testing.T) {
	cs, s := newSet(t)
	remote := [16]byte{22}
	s.Do(record.Op{Type: record.OpLink, Link: &record.Link{RegionID: dc2, Remote: remote, Tenant: 1}})
	theirs := func(kind record.Kind, name string) record.FeedItem {
		return testfederation.Item(remote, kind, name, []byte("x"))
	}
	channel := record.Channel{ID: 3, Name: "all", Class: record.ClassConfig, Projection: record.ProjectionFull}
	s.Import(dc2, channel, theirs(record.KindConfig, "a"), theirs(record.KindConfig, "b"), theirs(record.KindInstance, "web/1"), theirs(record.KindInstance, "db/1"))
	channel.ID, channel.Audience = 4, [][16]byte{{9}}
	s.Import(dc2, channel)
	all, err := cs.ChannelList()
	if err != nil || len(all) != 2 {
		t.Fatal(all, err)
	}
	for i, c := range all {
		if c.GetOwn() || c.GetRegion() != "dc2" || c.GetQuarantined() != []uint64{2, 0}[i] || c.GetWithdrawn() != (i == 1) || c.GetAge() != nil {
			t.Errorf("channel %v", c)
		}
	}
	for limit, want := range map[int]int{0: 2, 1: 1, 5: 2} {
		q, err := cs.Quarantine(limit)
		if err != nil || q.GetTotal() != 2 || len(q.GetRecords()) != want || q.GetRecords()[0].GetReason() != "not-home" || q.GetRecords()[0].GetName() != "a" {
			t.Errorf("at most %d in quarantine: %v, %v", limit, q, err)
		}
	}
	for _, tt := range []struct {
		terms []*pb.Term
		want  string
	}{
		{nil, "db/1 web/1"}, {[]*pb.Term{{Kind: "instance", Name: "web/"}}, "web/1"}, {[]*pb.Term{{Kind: "config"}}, ""},
	} {
		if err := cs.Import(t.Context(), "dc2", tt.terms, record.Writer{}); err != nil {
			t.Fatal(err)
		}
		if err := cs.Backfill(t.Context()); err != nil {
			t.Fatal(err)
		}
		imported := record.Range{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance, Scope: 2}
		got, err := state.ReadRange(s.Rows(), imported, 0)
		var names []string
		for i := range got.Records {
			names = append(names, got.Records[i].Key.Name)
		}
		if err != nil || strings.Join(names, " ") != tt.want {
			t.Errorf("with %v are shown %q, %v; want %q", tt.terms, names, err, tt.want)
		}
	}
}

// Only a region with a channel of summaries writes them: what serves by zone, at most once a second, until the service has gone.
func TestSummaries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cs, s := newSet(t)
		serves := func(name, zone string, draining bool) {
			value, err := local.Encode(&pb.Instance{Address: "10.0.0.1", Port: 80, Zone: zone, Weight: 5, Draining: draining})
			if err != nil {
				t.Fatal(err)
			}
			s.Put(record.KindInstance, name, value)
		}
		updates := NewSummaries(s.Here, s.View)
		shows := func(want string) {
			t.Helper()
			if err := updates.Update(t.Context()); err != nil {
				t.Fatal(err)
			}
			k := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindSummary, Scope: record.ScopeRegion, Name: "web"}
			rec, found, err := state.Get(s.Rows(), k, 0)
			m, got := &pb.CapacitySummary{}, ""
			if err != nil || proto.Unmarshal(rec.Value, m) != nil {
				t.Fatal(err)
			}
			for _, z := range m.GetZones() {
				got += fmt.Sprintf("%s %d/%d weighs %d, ", z.GetZone(), z.GetServing(), z.GetInstances(), z.GetWeight())
			}
			if got != want || found != (want != "") {
				t.Errorf("the summary is %q, want %q", got, want)
			}
		}
		serves("web/1", "b", false)
		shows("")
		if _, err := cs.SetChannel(t.Context(), &pb.Channel{Name: "all", Class: "summaries"}, record.Writer{}); err != nil {
			t.Fatal(err)
		}
		shows("b 1/1 weighs 5, ")
		serves("web/2", "a", false)
		serves("web/3", "a", true)
		shows("b 1/1 weighs 5, ")
		time.Sleep(summaryEvery)
		shows("a 1/2 weighs 5, b 1/1 weighs 5, ")
		for _, name := range []string{"web/1", "web/2", "web/3"} {
			s.Delete(record.KindInstance, name)
		}
		time.Sleep(summaryEvery)
		shows("")
	})
}
