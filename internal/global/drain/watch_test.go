package drain

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// failing returns the percentage of requests that fail at a step, some seconds into a drain.
type failing func(percent uint32, second int) uint32

func above(limit uint32) failing {
	return func(percent uint32, _ int) uint32 { return max(percent, limit) - limit }
}

func after(start int) failing {
	return func(percent uint32, second int) uint32 {
		if second < start {
			return 0
		}
		return percent
	}
}

// run plays the callers in dc2. Their proxy reports the last five seconds at the end of each such period.
func (w *world) run(seconds int, errors failing) {
	watch, row := newWatch(w.now), &pb.DrainedService{Name: "web", ResponsesBefore: &pb.ResponseSummary{Responses: 100}}
	watch.report.Services = []*pb.DrainedService{row}
	var reported, pending *pb.ResponseSummary
	for second := range seconds {
		w.deliver(1, 2)
		d := w.state[2][0]
		pending = add(pending, &pb.ResponseSummary{Responses: 100, Errors: float64(errors(d.GetPercent(), second))}, 0.2)
		if second%5 == 4 {
			reported, pending = pending, nil
		}
		w.now = w.now.Add(time.Second)
		s := sample{responses: map[registry.ServiceKey]*pb.ResponseSummary{serviceOf(row): reported}}
		if watched(d, w.now) && watch.evaluate(d, s, w.now) != nil {
			d.PausedBy = fmt.Sprintf("%x", regionID(2))
		}
		w.deliver(2, 0)
		w.deliver(2, 1)
		w.deliver(1, 0)
	}
}

func TestDrain_GoesBackToTheLastGoodStep(t *testing.T) {
	for name, c := range map[string]struct {
		over, seconds int
		errors        failing
		want          uint32
	}{
		"every step fails":           {40, 12, above(0), 0},
		"an overload":                {180, 220, above(40), 40},
		"the last step":              {180, 220, above(90), 90},
		"the only step":              {0, 12, above(0), 0},
		"a good step fails later":    {180, 125, after(100), 0},
		"errors after the last step": {40, 90, after(56), 100},
	} {
		for _, zone := range []string{"", "a"} {
			w, d := newWorld(), &pb.Drain{Zone: zone, Verify: true}
			if c.over > 0 {
				d.Over = durationpb.New(time.Duration(c.over) * time.Second)
			}
			w.order(1, d, 0)
			w.run(c.seconds, c.errors)
			for n, state := range w.state {
				if got := state[0]; got.GetPercent() != c.want || (got.GetPausedBy() == "") != (c.want == 100) {
					t.Errorf("%s: dc%d has %v, want %d%%", name, n, got, c.want)
				}
			}
		}
	}
}

// The instances may have been stopped by the time that a member returns with its pause.
func TestDrain_LatePauseKeepsACompleteDrain(t *testing.T) {
	w := newWorld()
	w.order(1, &pb.Drain{Over: durationpb.New(time.Minute), Verify: true}, 0)
	w.expect(t, 0, 10)
	w.state[2][0].PausedBy, w.state[2][0].Percent = fmt.Sprintf("%x", regionID(2)), 0
	w.now = w.now.Add(time.Hour)
	w.step(0)
	w.step(1)
	w.settle()
	if got := w.percents(); got != [3]uint32{100, 100, 0} {
		t.Errorf("got %v", got)
	}
}

func TestDrain_UndoneDrainAllowsARehearsal(t *testing.T) {
	w := newWorld()
	w.order(1, &pb.Drain{Verify: true}, 0)
	w.run(12, above(0))
	w.order(0, &pb.Drain{}, time.Minute)
	w.expect(t, 0, 100)
	w.expect(t, time.Minute, 0)
}
