//go:build integration

package region

import (
	"context"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/region/roster"
)

// together runs n subtests, four at a time whatever the processors: they mostly wait for elections. With the race detector
// one region is all that two processors carry.
func together(t *testing.T, n int, run func(t *testing.T, i int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	atOnce := 4
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		atOnce = 1
	}
	for range atOnce {
		all.Go(func() {
			for i := int(next.Add(1)); i <= n; i = int(next.Add(1)) {
				t.Run(strconv.Itoa(i), func(t *testing.T) { run(t, i) })
			}
		})
	}
	all.Wait()
}

func (s *site) changeOnce(fresh string) {
	names := s.names()
	victim, leaves := names[s.random.IntN(len(names))], false
	switch what := s.random.IntN(6); {
	case what < 2 && len(names) >= 3:
		s.t.Log("replace", victim, "of", names)
		s.cutPower(victim)
		s.join([]string{victim, fresh}[what], victim)
	case what == 2 && len(names) >= 3:
		s.t.Log("remove the dead", victim, "of", names)
		s.cutPower(victim)
		s.must(s.remove(victim))
	case what%2 == 1 && len(names) >= 2:
		s.t.Log("remove", victim, "of", names)
		s.must(s.remove(victim))
		leaves = true
	default:
		s.t.Log("add", fresh, "to", names)
		s.join(fresh, "")
	}
	for range 1 + s.random.IntN(2) {
		time.Sleep(time.Duration(s.random.IntN(700)) * time.Millisecond) // the moment of the fault
		struck := slices.DeleteFunc(s.names(), func(string) bool { return s.random.IntN(5) < 2 })
		if s.random.IntN(3) == 0 {
			s.silence(s.names()[s.random.IntN(len(s.names()))])
		}
		s.t.Log("power loss of", struck)
		s.reboot(struck...)
	}
	if leaves && !s.ended(s.node(victim)) {
		s.t.Fatalf("%s did not end by its removal", victim)
	}
	s.settle(s.names()...)
}

// silence loses what a node sends, for up to several election timeouts.
func (s *site) silence(name string) {
	s.t.Log("nobody hears", name)
	s.node(name).dark.Store(true)
	time.Sleep(time.Duration(s.random.IntN(1500)) * time.Millisecond)
	s.node(name).dark.Store(false)
}

// The leader, or every node, loses its power after each step of a replacement, and both commands are run again each time.
func TestMembers_PowerLossInEachStep(t *testing.T) {
	together(t, 2, func(t *testing.T, i int) {
		s := newSite(t, uint64(i))
		stepped, steps := make(chan string), map[roster.Action]bool{}
		s.tune = func(r *Region) {
			r.members.stepped = func(ctx context.Context, step roster.Step) {
				s.mu.Lock()
				steps[step.Action] = true
				s.mu.Unlock()
				select {
				case stepped <- r.cfg.Node:
					<-ctx.Done()
				case <-ctx.Done():
				}
			}
		}
		verify := s.found("n1", "n2", "n3").write()
		s.cutPower("n2")
		token := s.invite("n2", "n2")
		s.reboot("n1", "n3")
		s.must(s.useToken(s.newConfig("n2"), token))
		s.start("n2")
		for end := time.Now().Add(3 * patience); s.node("n1").shown() != "n1 n2 n3" || s.node("n2").shown() != "n1 n2 n3"; {
			select {
			case leader := <-stepped:
				struck := [][]string{{leader}, s.names()}[i-1]
				s.cutPower(struck...)
				for _, name := range struck {
					if name == "n2" {
						_, err := Join(t.Context(), s.configs[name], token)
						s.must(err)
					}
					s.start(name)
				}
				s.invite("n2", "n2")
			case <-time.After(100 * time.Millisecond):
				if time.Now().After(end) {
					t.Fatal(s.describe())
				}
			}
		}
		s.settle("n1", "n2", "n3")
		verify()
		s.mu.Lock()
		defer s.mu.Unlock()
		if got := s.running["n2"].Status().Replica; got != 4 || len(steps) < 2 {
			t.Errorf("n2 is replica %d after power losses at %v", got, steps)
		}
	})
}
