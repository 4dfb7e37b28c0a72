package node

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// importOf is an operation that is alone in its entry, with a record of so many bytes.
func importOf(size int) record.Op {
	return record.Op{Type: record.OpImport, Import: &record.Import{Records: [][]byte{make([]byte, size)}}}
}

func TestQueues_SmallImportsAndWritesDoNotWaitForEachOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 1, nil)
		b.log.hold = make(chan struct{})
		var callers sync.WaitGroup
		send := func(op record.Op) {
			callers.Go(func() {
				if _, err := b.g.propose(context.Background(), op); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		inFlight := func() int {
			b.g.mu.Lock()
			defer b.g.mu.Unlock()
			return len(b.g.inFlight)
		}
		for i, step := range []struct {
			op     record.Op
			groups int
		}{
			{put("a"), 1},
			{put("b"), 1}, // waits for the group in flight
			{importOf(1), 2},
			{importOf(1), 3},
			{importOf(1), 4},
			{importOf(1), 5},
			{importOf(1), 5}, // maxSingles are in flight
		} {
			if send(step.op); inFlight() != step.groups {
				t.Errorf("after operation %d: %d groups in flight, want %d", i, inFlight(), step.groups)
			}
		}
		close(b.log.hold)
		callers.Wait()
		b.stop()
		writes := 0
		for _, e := range b.log.entries() {
			for _, op := range e.Ops {
				if op.Alone() && len(e.Ops) > 1 {
					t.Errorf("an import is in a group of %d", len(e.Ops))
				}
				if !op.Alone() {
					writes++
				}
			}
		}
		if n := len(b.log.entries()); n != 7 || writes != 2 {
			t.Errorf("%d groups with %d writes, want 7 with 2", n, writes)
		}
	})
}

func TestQueues_LargeImportsWaitWithWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 1, nil)
		b.log.hold = make(chan struct{})
		var callers sync.WaitGroup
		for i, step := range []struct {
			op     record.Op
			groups int
		}{
			{put("a"), 1},
			{importOf(maxSingleBytes), 1},
			{put("b"), 1},
			{importOf(maxSingleBytes), 1},
			{importOf(1), 2},
			{put("c"), 2},
		} {
			callers.Go(func() {
				if _, err := b.g.propose(context.Background(), step.op); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
			b.g.mu.Lock()
			if got := len(b.g.inFlight); got != step.groups {
				t.Errorf("after operation %d: %d groups in flight, want %d", i, got, step.groups)
			}
			b.g.mu.Unlock()
		}
		close(b.log.hold)
		callers.Wait()
		b.stop()
		order := ""
		for _, e := range b.log.entries() {
			switch op := e.Ops[0]; {
			case !op.Alone():
				order += " " + op.RequestID
			case len(op.Import.Records[0]) > 1:
				order += " large"
			}
		}
		if want := " a large b large c"; order != want {
			t.Errorf("groups were proposed in the order%s, want%s", order, want)
		}
	})
}

func TestQueues_ASecondGroupWhenManyWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 2, nil)
		b.log.hold = make(chan struct{})
		var callers sync.WaitGroup
		send := func(n int) {
			for range n {
				callers.Go(func() {
					if _, err := b.g.propose(context.Background(), put("a")); err != nil {
						t.Error(err)
					}
				})
			}
			synctest.Wait()
		}
		inFlight := func() int {
			b.g.mu.Lock()
			defer b.g.mu.Unlock()
			return b.g.queues[grouped].busy
		}
		for _, step := range []struct{ more, groups int }{
			{1, 1},
			{secondGroup - 1, 1}, // too few for a second group
			{1, 2},
			{2 * secondGroup, 2}, // no third group
		} {
			if send(step.more); inFlight() != step.groups {
				t.Errorf("after %d more: %d groups in flight, want %d", step.more, inFlight(), step.groups)
			}
		}
		close(b.log.hold)
		callers.Wait()
		b.stop()
		sizes := []int{}
		for _, e := range b.log.entries() {
			sizes = append(sizes, len(e.Ops))
		}
		slices.Sort(sizes) // the log took the first two at once
		if want := []int{1, secondGroup, 2 * secondGroup}; !slices.Equal(sizes, want) {
			t.Errorf("groups of %v, want %v", sizes, want)
		}
	})
}
