package drive

import (
	"strings"
	"testing"
	"time"

	"supercluster/chaos/history"
	"supercluster/chaos/schedule"
	"supercluster/chaos/tally"
	"supercluster/test/testutil/bubble"
)

func TestScript(t *testing.T) {
	for name, tt := range map[string]struct {
		// fault happens between two rounds of writes.
		fault func(*toy, *Site)
		fails bool
	}{
		"lost responses":  {func(w *toy, _ *Site) { w.mumbles = 5 }, false},
		"lost writes":     {func(w *toy, _ *Site) { w.loses = 5 }, true},
		"repeated writes": {func(w *toy, _ *Site) { w.mumbles, w.forgets = 5, true }, true},
		"lost writes whose responses are discarded": {func(w *toy, s *Site) {
			w.loses = 1
			s.DiscardResponses(true)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("TMPDIR", t.TempDir())
			bubble.Test(t, func(t *testing.T) {
				const tick = 10 * time.Millisecond
				s := NewScript(1, schedule.Workload{Clients: 2, Groups: 1, Keys: 1, Watches: 1, Mix: []schedule.Weight{
					{Kind: history.CallInsert, Weight: 1},
				}}, Pace{Ask: time.Second, KnowIn: 2 * tick, AskAgain: tick, RestLeast: tick, RestMost: tick, Follow: time.Second, Resume: tick})
				w := &toy{done: map[string]*toyAnswer{}}
				w.regions = []*toyRegion{{world: w, name: "dc1", values: map[string]string{}}}
				site := s.Add("dc1", w.regions[0])
				stopWatching, err := s.Watch(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer stopWatching()
				write := func() {
					defer s.Write(t.Context())()
					time.Sleep(20 * tick)
				}
				write()
				tt.fault(w, site)
				write()
				var out strings.Builder
				checks := tally.Tally{Out: &out}
				if err := s.Judge(t.Context(), &checks); err != nil || (checks.Failed() > 0) != tt.fails {
					t.Errorf("got %v and:\n%s", err, &out)
				}
			})
		})
	}
}
