//go:build full

package region

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"supercluster/region/record"
	"supercluster/test/testutil/scale"
)

// Nodes are added, replaced and removed under writes, while one is cut off and some or all lose their power, with snapshots from every other entry to never.
// No term has two leaders, no replica votes twice, no acknowledged write is lost, and every change ends.
func TestMembers_Seeds(t *testing.T) {
	together(t, scale.Seeds(t, 4), func(t *testing.T, seed int) {
		s := newSite(t, uint64(seed))
		s.tuning = []Tuning{{SnapshotEvery: 2, LogTail: 5}, {SnapshotEvery: 10, LogTail: 5}, {SnapshotEvery: 50, LogTail: 20}, {}}[seed%4]
		s.found([]string{"n1", "n2", "n3"}[:min(3, 1+s.random.IntN(5))]...)
		verify := s.write()
		for round := range 3 {
			s.changeOnce(fmt.Sprint("n", 4+round))
		}
		verify()
	})
}

// All nodes lose their power after each node's upgrade, and after the finish.
func TestUpgrade_PowerLossInEachStep(t *testing.T) {
	t.Parallel()
	s, upgraded := newSite(t, 1), map[string]bool{}
	s.tune = func(r *Region) {
		if r.cfg.ManualFinish = upgraded[r.cfg.Node]; !r.cfg.ManualFinish {
			r.level = before
		}
	}
	verify := s.found("n1", "n2", "n3").write()
	for _, name := range s.names() {
		upgraded[name] = true
		s.reboot(name)
		s.reboot(s.names()...)
		s.settle("n1", "n2", "n3")
	}
	s.await("all records", func() bool {
		return !slices.ContainsFunc(s.machines(), func(m *machine) bool { return len(m.Status().Behind) > 0 })
	})
	if got := s.node("n1").Status().FeatureLevel; got != before {
		t.Errorf("the level rose to %d before the finish", got)
	}
	for range 2 {
		s.must(s.ask(func(ctx context.Context, m *Members) error { _, err := m.FinishUpgrade(ctx, nil); return err }))
		s.reboot(s.names()...)
	}
	verify()
	if got := s.node("n1").Status().FeatureLevel; got != record.FeatureLevel {
		t.Errorf("feature level %d", got)
	}
}
