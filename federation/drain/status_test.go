package drain

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// withReport is a region that has the report of one drain.
type withReport struct {
	Region
	Views
	view *registry.View
	past *pb.Drain
}

func (r withReport) View() *registry.View { return r.view }

func (r withReport) Range(context.Context, record.Range, uint64, record.Level) (record.RangeResult, record.Freshness, error) {
	value, err := proto.Marshal(r.past)
	return record.RangeResult{Records: []record.Record{{Value: value}}}, record.Freshness{}, err
}

// When a region without peers first writes a record of itself, the order gets its ID, but a finished report keeps the placeholder.
func TestList_HasARestoredDrainOnce(t *testing.T) {
	w := newWorld()
	w.order(0, &pb.Drain{Zone: "a"}, 0)
	past := public(w.state[0][0])
	past.Region, past.Author = strings.Repeat("0", 32), strings.Repeat("0", 32)
	region := withReport{view: w.view(0), past: past}
	all, err := New(Config{Region: region, Views: region}).List(t.Context())
	if err != nil || len(all) != 1 || all[0].GetState() != Drained || all[0].GetPercent() != 100 {
		t.Errorf("got %v, %v, want one drain at 100%%", all, err)
	}
	if d := latest(region.view, past); d.GetReplaced() {
		t.Errorf("the report is about %v", d)
	}
}

// warningsIn returns the warnings of a region about its newest order.
func (w *world) warningsIn(n int) string {
	v := w.view(n)
	var members []member
	for r := range v.Regions() {
		if !r.IsLocal() {
			members = append(members, member{RegionView: r})
		}
	}
	return strings.Join(warnings(v, w.state[n][0], members), "\n")
}

func TestWarnings_NameUnsharedNamespaces(t *testing.T) {
	for name, c := range map[string]struct {
		author, reader int
		zone, want     string
	}{
		"ordered and read there":     {0, 0, "", ""},
		"ordered and read elsewhere": {1, 1, "", `region "dc0" does not share are not drained, and their services are not listed`},
		"ordered elsewhere":          {1, 0, "", `region "dc0" does not share are not drained, and their services are not listed`},
		"read elsewhere":             {0, 1, "", `region "dc0" does not share are not listed`},
		"a zone, ordered elsewhere":  {1, 1, "a", `region "dc0" does not share are not drained: to include them`},
		"a zone, read elsewhere":     {0, 1, "a", `region "dc0" does not share are not listed`},
	} {
		w := newWorld()
		w.order(c.author, &pb.Drain{Zone: c.zone}, 0)
		w.settle()
		if got := w.warningsIn(c.reader); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWarnings_PredictThatTheAuthorKeepsItsDrain(t *testing.T) {
	for author, want := range []string{`region "dc0" ordered the drain, and keeps it`, ""} {
		w := newWorld()
		w.order(author, &pb.Drain{}, 0)
		w.settle()
		w.order(1, &pb.Drain{Undrain: true}, 0)
		w.step(1)
		if got := w.warningsIn(1); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("a drain by dc%d: got %q, want %q", author, got, want)
		}
	}
}

func TestOverloads_RejectsWithoutNamingAHiddenService(t *testing.T) {
	row := &pb.DrainedService{Name: "billing", Before: 1, Utilization: proto.Float64(2)}
	for _, readable := range []bool{true, false} {
		preview := &pb.DrainReport{Services: []*pb.DrainedService{row}}
		err := overloads(&pb.Drain{Zone: "a"}, preview, func(registry.ServiceKey) bool { return readable })
		if err == nil || strings.Contains(err.Error(), "billing") != readable {
			t.Errorf("readable %v: got %v", readable, err)
		}
	}
}
