package imports

import (
	"testing"
	"time"

	"supercluster/federation/feed"
)

func TestPace(t *testing.T) {
	const own, ms = 5, time.Millisecond
	backlog := make([]*feed.Message, 10)
	for i := range backlog {
		backlog[i] = &feed.Message{Batch: &feed.Batch{Records: [][]byte{make([]byte, 30<<10)}}}
	}
	for _, c := range []struct {
		revisions   uint64
		busy        bool
		took, pause time.Duration
		merged      int
	}{
		{own, true, 8 * ms, 0, 6},
		{0, false, 8 * ms, 0, 6},                  // the records are not shown here
		{own + 1, true, 40 * ms, minBusyYield, 6}, // a starved serial writer
		{own + 2, false, 8 * ms, ms, 6},
		{own + 100, false, 8 * ms, 16 * ms, 1},
		{own + 100, true, 8 * ms, 48 * ms, 1},
		{own + 1000, false, time.Second, maxYield, 1},
		{own + 100, false, time.Second, maxYield, 6}, // a slow disk is no crowd
	} {
		p := pace{revision: 1000}
		p.imported(1000+c.revisions, own, p.at.Add(c.took))
		if pause, merged := p.pause(c.took, c.busy), mergeable(backlog, p.entryBytes()); pause != c.pause || merged != c.merged {
			t.Errorf("%+v: paused for %v and merged %d batches", c, pause, merged)
		}
	}
}
