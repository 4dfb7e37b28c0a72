package soak

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/chaos/tally"
)

func TestPlan(t *testing.T) {
	for seed := range uint64(50) {
		for _, duration := range []time.Duration{time.Minute, 30 * time.Minute} {
			rounds, kinds := plan(seed, duration), map[string]bool{}
			if !reflect.DeepEqual(rounds, plan(seed, duration)) || reflect.DeepEqual(rounds, plan(seed+1, duration)) {
				t.Fatalf("seed %d does not determine the plan", seed)
			}
			for _, round := range rounds {
				for _, s := range round {
					kinds[s.faults[0].kind], kinds[s.faults[1].kind] = true, true
					if f := s.faults[0]; f.kind != pauseLeader && regionSizes[f.region] == 1 {
						t.Fatalf("seed %d: %s in a region of one node", seed, f.kind)
					}
				}
			}
			if len(rounds) < minRounds || len(kinds) != len(serverFaults)+len(otherFaults) {
				t.Fatalf("seed %d for %v: %d rounds with the faults %v", seed, duration, len(rounds), kinds)
			}
		}
	}
}

func TestRoundCount(t *testing.T) {
	for _, c := range []struct {
		played, want int
		left         time.Duration
	}{{15, 24, time.Second}, {15, 15, -time.Second}, {minRounds - 1, 24, -time.Hour}, {minRounds, minRounds, -time.Hour}} {
		if got := roundCount(24, c.played, c.left); got != c.want {
			t.Errorf("after %d rounds with %v left: %d rounds, want %d", c.played, c.left, got, c.want)
		}
	}
}

func pointsOf(n int, at func(round int64) usage) (points []point) {
	for round := range int64(n) {
		points = append(points, point{Usage: map[string]usage{"n1": at(round)}})
	}
	return points
}

func TestGrowths(t *testing.T) {
	for _, c := range []struct {
		name, want string
		at         func(i int64) usage
	}{
		{"noise", "", func(i int64) usage { return usage{Goroutines: 300 + i%3*15} }},
		{"warm-up", "", func(i int64) usage { return usage{Heap: min(i, 5) * 50 << 20} }},
		{"one late spike", "", func(i int64) usage { return usage{Goroutines: 300 + i/23*5000} }},
		{"goroutines", "goroutines", func(i int64) usage { return usage{Goroutines: 300 + 4*i, Descriptors: 80} }},
		{"descriptors", "descriptors", func(i int64) usage { return usage{Descriptors: 80 + 2*i} }},
		{"more tables", "", func(i int64) usage { return usage{Descriptors: 80 + 2*i, Tables: 2 * i} }},
		{"tables beyond their bound", "descriptors", func(i int64) usage { return usage{Descriptors: 600 + 2*i, Tables: 520 + 2*i} }},
		{"a step that stays", "descriptors", func(i int64) usage { return usage{Descriptors: 80 + i/15*50} }},
		{"heap", "heap_bytes", func(i int64) usage { return usage{Heap: (60 + 3*i) << 20} }},
		{"extra connections", "", func(i int64) usage { return usage{Goroutines: 800 + i/2*17, Connections: 4 + i/2} }},
		{"goroutines beside extra connections", "goroutines", func(i int64) usage { return usage{Goroutines: 800 + i/2*17 + 10*i, Connections: 4 + i/2} }},
		{"connections beyond the bound", "goroutines", func(i int64) usage { return usage{Goroutines: 800 + i*17, Connections: 56 + i} }},
		{"the database fills its cache", "", func(i int64) usage {
			database := min(3*i, 64) << 20
			return usage{Heap: 50<<20 + database, Database: database, Resident: 110<<20 + 2*database}
		}},
		{"heap beside the database", "heap_bytes", func(i int64) usage { return usage{Heap: (50 + 5*i) << 20, Database: 2 * i << 20} }},
		{"the database beyond its cache", "heap_bytes", func(i int64) usage {
			return usage{Heap: (164 + 4*i) << 20, Database: (114 + 4*i) << 20}
		}},
		{"the tail fills", "", func(i int64) usage { return usage{Heap: (50 + 2*i) << 20, Tail: 2 * i << 20} }},
		{"entries beyond the tail", "heap_bytes", func(i int64) usage { return usage{Heap: (164 + 4*i) << 20, Tail: (114 + 4*i) << 20} }},
		{"memory outside the heap", "resident_bytes", func(i int64) usage { return usage{Heap: 60 << 20, Resident: (50 + 10*i) << 20} }},
	} {
		got := ""
		for _, g := range growths(pointsOf(24, c.at)) {
			if g.leaks() {
				got += g.Resource
			}
		}
		if got != c.want {
			t.Errorf("%s: %q leaks, want %q", c.name, got, c.want)
		}
	}
}

func TestLedger_LongRoundsLeaveNoMoreData(t *testing.T) {
	var mu sync.Mutex
	data := map[string]string{}
	l := &ledger{allowed: map[string][]string{}, probe: &probe{every: writeEvery}, store: store{
		put: func(_ context.Context, key, value string) error { data[key] = value; return nil },
		remove: func(_ context.Context, key string) error {
			mu.Lock()
			defer mu.Unlock()
			delete(data, key)
			return nil
		},
	}}
	n := 0
	for round, writes := range []int{40, 400, 200} {
		for range writes {
			n++
			if err := l.write(t.Context(), n); err != nil {
				t.Fatal(err)
			}
		}
		err := errors.Join(l.compare(data), l.nextRound(t.Context()), l.compare(data))
		if limit := int(roundLength/writeEvery) + round + 1; err != nil || len(data) > limit || data["kept1"] != "v1" {
			t.Errorf("round %d leaves %d keys (limit %d), and kept1 is %q: %v", round, len(data), limit, data["kept1"], err)
		}
	}
}

func TestLedger(t *testing.T) {
	l := &ledger{allowed: map[string][]string{}}
	l.note("a", "1", true)
	l.note("a", "2", true)
	l.note("a", "3", false)
	l.note("b", "4", false)
	l.note("c", "5", true)
	l.note("c", absent, true)
	for _, found := range []map[string]string{{"a": "2"}, {"a": "3", "b": "4"}} {
		if err := l.compare(found); err != nil {
			t.Errorf("%v: %v", found, err)
		}
	}
	for _, found := range []map[string]string{{}, {"a": "1"}, {"a": "2", "b": "9"}, {"a": "2", "c": "5"}} {
		if l.compare(found) == nil {
			t.Errorf("%v was accepted", found)
		}
	}
}

func TestProbe_Recovery(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	p, failure := &probe{}, errors.New("no")
	for i, c := range []struct {
		err   error
		works bool
	}{{nil, false}, {nil, false}, {nil, false}, {nil, true}, {failure, false}, {failure, false}, {nil, false}, {nil, true}} {
		if p.record(at(int64(i)), at(int64(i+1)), c.err); p.worksSince(at(1)) != c.works {
			t.Errorf("after request %d, working is not %v", i, c.works)
		}
	}
	if c := (counts{}).plus(p.snapshot()); c.Percent != 75 || c.LongestOutageSeconds != 2 {
		t.Errorf("counts: %+v", c)
	}
}

func TestReport_Judge(t *testing.T) {
	for want, spoil := range map[string]func(*report){
		"":                  func(*report) {},
		"FAIL each of":      func(r *report) { r.Features["locks"] = counts{Requests: 9} },
		"FAIL all features": func(r *report) { r.NotRecovered = []string{"DNS"} },
		"FAIL none of 5":    func(r *report) { r.LostWrites = []string{"k1"} },
		"FAIL none of 0":    func(r *report) { r.Acknowledged = 0 },
		"FAIL faults were":  func(r *report) { r.Handovers = 0 },
		"FAIL no process":   func(r *report) { r.Crashes = []string{panicIn([]byte("ok\npanic: nil map\n"))} },
		"grew from":         func(r *report) { r.Growth[0].Late += 100 },
		"are too few to tell": func(r *report) {
			r.Growth = growths(pointsOf(minRounds-1, func(int64) usage { return usage{Heap: 1} }))
		},
	} {
		r := &report{Features: map[string]counts{"DNS": {Requests: 9, Succeeded: 1}}, Acknowledged: 5, Handovers: 1}
		r.Growth = growths(pointsOf(minRounds, func(int64) usage { return usage{Goroutines: 300} }))
		spoil(r)
		var out strings.Builder
		checks := tally.Tally{Out: &out}
		if r.judge(&checks); checks.Failed() != min(1, len(want)) || !strings.Contains(out.String(), want) {
			t.Errorf("want %q, got:\n%s", want, out.String())
		}
	}
}

func TestViolations(t *testing.T) {
	r, now := &run{}, time.Now()
	p := r.add("locks", "dc1", time.Second, nil)
	p.record(now, now, errors.New("unavailable"))
	if err := r.violations(); err != nil {
		t.Fatalf("a failed request counts as a violation: %v", err)
	}
	p.record(now, now, errors.Join(errViolation, errors.New("unavailable")))
	p.record(now, now, nil)
	p.reset()
	if err := r.violations(); !errors.Is(err, errViolation) {
		t.Fatalf("after a later success, the violations are %v", err)
	}
}
