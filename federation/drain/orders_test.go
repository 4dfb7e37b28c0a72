package drain

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// world has three members, each with its state and with the last document that it got from the others.
type world struct {
	now   time.Time
	state [3][]*pb.Drain
	heard [3][3][]*pb.Drain
}

func newWorld() *world { return &world{now: time.Unix(1_800_000_000, 0)} }

func regionID(n int) [16]byte { return [16]byte{byte(n + 1)} }

func (w *world) view(self int) *registry.View {
	records := []record.Record{
		{Key: record.Key{Kind: record.KindTenant, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
		{Key: record.Key{Tenant: 1, Kind: record.KindNamespace, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
	}
	for n := range 3 {
		value, _ := proto.Marshal(&pb.Region{Name: fmt.Sprint("dc", n), Drains: w.heard[self][n]})
		records = append(records, record.Record{Key: registry.RegionRecordKey(regionID(n)), Value: value, Attributes: record.Attributes{Flags: uint64(1 + (n+3-self)%3)}})
	}
	return registry.WithDrains(registry.Build(fmt.Sprint("dc", self), record.Positions{}, slices.Values(records)), w.state[self])
}

func (w *world) step(n int) {
	v := w.view(n)
	var members []member
	for r := range v.Regions() {
		if !r.IsLocal() {
			members = append(members, member{r, []uint64{1<<32 | 1}})
		}
	}
	w.state[n] = advance(v, clone(w.state[n]), members, w.now)
}

func (w *world) deliver(from, to int) {
	w.heard[to][from] = published(w.state[from])
	w.step(to)
}

func (w *world) settle() {
	for n := range 27 {
		w.deliver(n%3, n/3%3)
	}
}

// order has a region order something for dc0. length is that of a rehearsal, or 0.
func (w *world) order(n int, d *pb.Drain, length time.Duration) {
	w.now = w.now.Add(time.Second)
	d.Id, d.Issued, d.AllNamespaces = fmt.Sprintf("%x%d", w.now.UnixMilli(), n), timestamppb.New(w.now), true
	d.Region, d.Author = fmt.Sprintf("%x", regionID(0)), fmt.Sprintf("%x", regionID(n))
	if d.GetZone() == "" {
		d.FromPercent, d.Percent = w.percents()[n], w.percents()[n]
	}
	if length > 0 {
		d.Ends = timestamppb.New(w.now.Add(length))
	}
	w.state[n] = append(w.state[n], d)
	w.step(n)
}

func (w *world) percents() (all [3]uint32) {
	for n := range all {
		all[n] = first(plan.DrainsFor(w.view(n), registry.NamespaceOf("", "")), func(d *pb.Drain) bool { return d.GetZone() == "" }).GetPercent()
	}
	return all
}

func (w *world) expect(t rapid.TB, after time.Duration, want uint32) {
	t.Helper()
	w.now = w.now.Add(after)
	if w.settle(); w.percents() != [3]uint32{want, want, want} {
		t.Fatalf("got %v, want %d everywhere:\n%v", w.percents(), want, w.state)
	}
}

func TestAdvance_StepsAndPauses(t *testing.T) {
	w := newWorld()
	w.order(1, &pb.Drain{Over: durationpb.New(9 * time.Minute)}, 0)
	w.expect(t, 0, 10)
	w.expect(t, 4*time.Minute, 50)
	w.expect(t, -2*time.Minute, 50)
	w.state[2][0].PausedBy = fmt.Sprintf("%x", regionID(2))
	w.expect(t, 0, 50)
	w.expect(t, time.Hour, 50)
	w.order(0, &pb.Drain{Over: durationpb.New(time.Minute)}, 0)
	w.expect(t, 0, 55)
	w.expect(t, time.Minute, 100)
	for n := range 2 * maxPerAuthor {
		w.order(0, &pb.Drain{Zone: fmt.Sprint(n), Undrain: true}, 0)
	}
	w.expect(t, 0, 100)

	backup := w.state[0]
	w.order(0, &pb.Drain{Undrain: true}, 0)
	w.expect(t, 0, 0)
	w.state[0] = backup
	w.expect(t, 0, 0)
	w.order(2, &pb.Drain{}, time.Minute)
	w.expect(t, 0, 100)
	w.expect(t, time.Minute, 0)
	w.expect(t, -20*time.Second, 0)
}

func TestAdvance_IgnoresInvalidOrders(t *testing.T) {
	for name, change := range map[string]func(*pb.Drain){
		"another author":       func(d *pb.Drain) { d.Author = fmt.Sprintf("%x", regionID(2)) },
		"the receiver as zero": func(d *pb.Drain) { d.Region = fmt.Sprintf("%x", [16]byte{}) },
		"an endless rehearsal": func(d *pb.Drain) { d.Ends = timestamppb.New(d.GetIssued().AsTime().AddDate(1, 0, 0)) },
		"the ID of a report":   func(d *pb.Drain) { d.Id = "1a" },
		"the future": func(d *pb.Drain) {
			d.Issued.Seconds += 3600
			d.Id = fmt.Sprintf("%x", d.GetIssued().AsTime().UnixMilli())
		},
	} {
		w := newWorld()
		w.order(1, &pb.Drain{}, 0)
		change(w.state[1][0])
		if w.deliver(1, 0); len(w.state[0]) > 0 {
			t.Errorf("%s: followed %v", name, w.state[0])
		}
	}
}

func TestCount_ComparesWithEarlierErrors(t *testing.T) {
	for _, c := range []struct {
		before, during float64
		kept           string
		rose           bool
	}{{0, 1, "", false}, {0, 5, "", true}, {20, 24, "", false}, {20, 35, "", true}, {0, 50, "it has nowhere to go", false}} {
		row := &pb.DrainedService{Name: "web", Kept: c.kept, ResponsesBefore: &pb.ResponseSummary{Responses: 100, Errors: c.before}}
		w := newWatch(time.Time{})
		w.report.Services = []*pb.DrainedService{row}
		rose := w.count(sample{responses: summaries{serviceOf(row): {Responses: 100, Errors: c.during}}}, time.Minute, false)
		if (rose != nil) != c.rose || row.GetResponsesDuring().GetErrors() != 60*c.during {
			t.Errorf("%+v: got %v", c, row)
		}
	}
}
