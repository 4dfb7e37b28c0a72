package drain

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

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

// stopsAfter returns after how many seconds of some traffic a drain is stopped, or 0.
func stopsAfter(d *pb.Drain, errorsBefore float64, traffic func(second int) []*pb.Traffic) int {
	start := time.Unix(1000, 0)
	w := newWatch(start.Add(reportLag))
	w.first = sampleOf([]*pb.Traffic{failingPercent("", errorsBefore)})
	d.Issued, d.Verify = timestamppb.New(start), true
	w.report.Services = []*pb.DrainedService{
		{Name: "web", Before: 1, ResponsesBefore: &pb.ResponseSummary{Responses: 100, Errors: errorsBefore}},
	}
	for second := 6; second < 30; second++ {
		if w.evaluate(d, sampleOf(traffic(second)), start.Add(time.Duration(second)*time.Second)) != nil {
			return second
		}
	}
	return 0
}

func failingPercent(port string, errors float64) *pb.Traffic {
	return &pb.Traffic{Name: "web", Port: port, Answers: []float64{100 - errors, errors}}
}

func TestDrain_FailuresWithout5xx(t *testing.T) {
	calls := func(drained, other float64) []*pb.Traffic {
		return []*pb.Traffic{failingPercent("", 0), failingPercent(drainedPort, drained), failingPercent(otherPort, other)}
	}
	// Bucket 3 ends at 5 ms, and bucket 10 at 1 s.
	open := func(requests uint64, responses float64, bucket int) []*pb.Traffic {
		times := append(make([]float64, bucket), responses)
		return []*pb.Traffic{{Name: "web", ActiveRequests: &requests, Answers: []float64{responses, 0}, Times: times}}
	}
	oneEjectedOf := func(healthy uint32) []*pb.Traffic {
		return []*pb.Traffic{{Name: "web", EjectedBackends: new(uint32(1)), HealthyBackends: &healthy}}
	}
	for name, c := range map[string]struct {
		traffic []*pb.Traffic
		stops   bool
	}{
		"calls fail at the destination":   {calls(0, 50), true},
		"calls fail in the drained place": {calls(90, 0), false},
		"calls fail everywhere":           {calls(30, 30), false},
		"all requests hang":               {open(80, 0, 3), true},
		"some requests hang":              {open(30, 70, 3), true},
		"the destination is slower":       {open(8, 10, 10), false},
		"the callers stop":                {open(0, 0, 3), false},
		"more streams are open":           {open(80, 100, 3), false},
		"connections fail":                {oneEjectedOf(2), true},
		"one of many endpoints fails":     {oneEjectedOf(50), false},
	} {
		d := &pb.Drain{Over: durationpb.New(time.Minute), Percent: 10}
		if got := stopsAfter(d, 0, func(int) []*pb.Traffic { return c.traffic }); (got > 0) != c.stops || (d.GetPercent() == 0) != c.stops {
			t.Errorf("%s: stopped after %d s at %d%%", name, got, d.GetPercent())
		}
	}
}

// The last report from before the drain arrives late, and has more errors than the one that prompted it.
func TestDrain_OfAFailingRegionStays(t *testing.T) {
	for errorsAfter, want := range map[float64]int{0: 0, 100: 11} {
		got := stopsAfter(&pb.Drain{Percent: 100}, 20, func(second int) []*pb.Traffic {
			if second < 10 {
				return []*pb.Traffic{failingPercent("", 80)}
			}
			return []*pb.Traffic{failingPercent("", errorsAfter)}
		})
		if got != want {
			t.Errorf("with %g%% errors at the destination, the drain stopped after %d s, want %d", errorsAfter, got, want)
		}
	}
}
