package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// Without a leader nothing is proposed: a write is still queued when its time is over, however that falls between two attempts
// of the log, and its caller learns so before it gives up.
func TestOutage_AWriteThatWaitsForALeaderIsNeverProposed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 2, func(int, *record.Entry) fate { return fate{dropped: true, after: 40 * time.Millisecond} })
		b.elect(false)
		for ms := range 20 {
			ctx, cancel := within(time.Duration(100+ms) * time.Millisecond)
			_, err := b.g.propose(ctx, put("a"))
			if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "n2 and n3 are not responding; nothing was changed") {
				t.Errorf("after %d ms: %v", 100+ms, err)
			}
			if ctx.Err() != nil {
				t.Error("the answer came when the caller had given up")
			}
			cancel()
		}
		if b.log.n != 0 {
			t.Errorf("%d proposals without a leader", b.log.n)
		}
	})
}

// A region that has had no leader for OutageAfter keeps nobody waiting: what may be in the log is unknown, the rest undone.
func TestOutage_NobodyWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 2, func(int, *record.Entry) fate { return fate{lost: true} })
		type end struct {
			err  error
			took time.Duration
		}
		call := func(id string) chan end {
			c, began := make(chan end, 1), time.Now()
			go func() {
				_, err := b.g.propose(context.Background(), put(id))
				c <- end{err, time.Since(began)}
			}()
			return c
		}
		proposed := call("a")
		time.Sleep(time.Millisecond)
		b.elect(false)
		queued := call("b")
		if e := <-proposed; !fault.Is(e.err, fault.OutcomeUnknown) || !strings.Contains(e.err.Error(), "no leader for 5s") || e.took > OutageAfter+2*reapEvery {
			t.Errorf("what may be in the log: %v after %v", e.err, e.took)
		}
		if e := <-queued; !fault.Is(e.err, fault.Unavailable) || e.took > OutageAfter+2*reapEvery {
			t.Errorf("what was queued: %v after %v", e.err, e.took)
		}
		if e := <-call("c"); !fault.Is(e.err, fault.Unavailable) || e.took != 0 {
			t.Errorf("what comes during the outage: %v after %v", e.err, e.took)
		}
	})
}

// Writes go on with the next leader.
func TestOutage_EndsWithTheNextLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 2, nil)
		b.elect(false)
		time.AfterFunc(OutageAfter-time.Second, func() { b.elect(true) })
		began := time.Now()
		if _, err := b.g.propose(context.Background(), put("a")); err != nil || time.Since(began) != OutageAfter-time.Second {
			t.Errorf("a write that waited for the leader: %v after %v", err, time.Since(began))
		}
		b.elect(false)
		time.Sleep(2 * OutageAfter)
		b.elect(true)
		if _, err := b.g.propose(context.Background(), put("b")); err != nil {
			t.Errorf("after the outage: %v", err)
		}
	})
}

// A reader has its own time, whoever reads with it, and is told why before it gives up.
func TestOutage_Reads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := newFakeLog(nil)
		log.read = func(int) fate { return fate{lost: true} }
		r, leader := newReadBench(t, log)
		leader.elect(false)
		patient := make(chan error, 1)
		began := time.Now()
		go func() { patient <- r.linearize(context.Background()) }()
		time.Sleep(time.Millisecond)
		ctx, cancel := within(time.Second)
		defer cancel()
		err := r.linearize(ctx)
		if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "level local") || ctx.Err() != nil {
			t.Errorf("a reader with a deadline: %v after %v", err, time.Since(began))
		}
		if err := <-patient; !fault.Is(err, fault.Unavailable) || time.Since(began) > OutageAfter+readRetry {
			t.Errorf("a patient reader: %v after %v", err, time.Since(began))
		}
		began = time.Now()
		if err := r.linearize(context.Background()); !fault.Is(err, fault.Unavailable) || time.Since(began) != 0 {
			t.Errorf("a read during the outage: %v after %v", err, time.Since(began))
		}
	})
}

func TestOutage_Cause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newLeaderCell(nil)
		time.Sleep(300 * time.Millisecond)
		for _, tt := range []struct {
			silent []string
			want   string
		}{
			{nil, "no leader for 300ms"},
			{[]string{"n2"}, "no leader for 300ms: n2 is not responding"},
			{[]string{"n2", "n4", "n5"}, "no leader for 300ms: n2, n4 and n5 are not responding"},
		} {
			c.silent = func() []string { return tt.silent }
			if got := c.cause(); got != tt.want {
				t.Errorf("cause = %q, want %q", got, tt.want)
			}
		}
	})
}
