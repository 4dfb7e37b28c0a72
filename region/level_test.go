package region

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// becomes restarts a node as one of a version with a feature level.
func (c *cluster) becomes(name string, level uint32) {
	c.t.Helper()
	if c.nodes[name] != nil {
		c.stop(name)
	}
	c.levels[name] = level
	c.start(name, false)
	c.ready(name)
}

// settles waits until every running node says that the region has a level and who holds it back.
func (c *cluster) settles(level uint32, behind ...string) {
	c.t.Helper()
	wait.For(c.t, 15*time.Second, fmt.Sprintf("level %d, held back by %v", level, behind), func() bool {
		for name, m := range c.nodes {
			s := m.Status()
			if s.FeatureLevel != level || c.levels[name] > level && !slices.Equal(s.Behind, behind) {
				return false
			}
		}
		return true
	})
}

// refuses checks that nothing of a later level is proposed, and that the refusal names who lacks it.
func (m *member) refuses(t *testing.T, lack string) {
	t.Helper()
	want := fmt.Sprintf("this operation requires feature level %d; the region stays at level %d pending the upgrade of %s", after, before, lack)
	_, err := m.Propose(within(t, 5*time.Second), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}})
	if e, ok := fault.As(err); !ok || e.Kind != fault.Unsupported || e.Message != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

const (
	before = record.FeatureLevel - 1
	after  = record.FeatureLevel
)

// A region of one node has nobody to wait for.
func TestLevel_OfOneNode(t *testing.T) {
	t.Parallel()
	m := devRegion(t, t.TempDir())
	defer m.stop(t)
	wait.For(t, 5*time.Second, "the level rises", func() bool { return m.Status().FeatureLevel == after })
}
