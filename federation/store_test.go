package federation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/federation/progress"
	"supercluster/federation/reach"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/memregion"
)

// twin is an in-memory region that several nodes share. It counts what they import.
type twin struct {
	*memregion.Region

	mu       sync.Mutex
	both     bool // every node takes itself for the leader
	cutOff   bool // no node knows whether it is behind
	nodes    map[string]*Federation
	refuse   func(op *record.Op) error // fails a proposal before it is applied
	lateness func(op *record.Op)       // runs after an operation was applied, before it is answered

	minority []string // nodes that are cut off from the others

	// What the entries did.
	ops     map[record.OpType]int
	taken   int // records imported by batches
	chunked int // records that came in chunks of snapshots
	events  map[record.Key]int
	largest int // bytes of the largest entry

	ahead atomic.Int64 // nanoseconds by which the clocks of the region are ahead
}

// now is what the clocks of the region show.
func (s *twin) now() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }

// newTwin returns an empty store without a leader.
func (w *world) newTwin(name string) *twin {
	s := &twin{nodes: map[string]*Federation{}, ops: map[record.OpType]int{}, events: map[record.Key]int{}}
	s.Region = memregion.NewWith(w.t, memregion.Config{Name: name, Now: s.now, Blank: true, RowsOnly: !w.views})
	s.Elect("")
	return s
}

// apply applies and counts an operation.
func (s *twin) apply(op record.Op) (record.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out, err := s.Apply(op)
	if err != nil {
		return record.Result{}, err
	}
	s.largest = max(s.largest, out.Size)
	s.count(&op, &out.Outcome)
	return out.Results[0], out.Results[0].Fault(&op)
}

func (s *twin) count(op *record.Op, out *state.Outcome) {
	if out.Results[0].Status != record.StatusOK {
		return
	}
	s.ops[op.Type]++
	switch op.Type {
	case record.OpImport:
		s.taken += len(op.Import.Records)
	case record.OpReplace:
		s.chunked += len(op.Replace.Items)
	}
	for i := range out.Commits {
		for j := range out.Commits[i].Events {
			k := out.Commits[i].Events[j].Record.Key
			k.Name = keyName(k)
			s.events[k]++
		}
	}
}

func keyName(k record.Key) string { return string([]byte(k.Name)) }

// pin returns a snapshot of the rows, once their last entry has been counted.
func (s *twin) pin() *state.Memory {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Rows()
}

// cut makes the nodes unable to tell whether they are behind.
func (s *twin) cut(off bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cutOff = off
}

func (s *twin) counted(t record.OpType) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ops[t]
}

// replica is a node's view of its region's store.
type replica struct {
	*twin
	name string
}

func (r replica) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	if err := ctx.Err(); err != nil {
		return record.Result{}, fault.Wrap(fault.KindOf(err), err, "not proposed")
	}
	r.mu.Lock()
	refuse, late := r.refuse, r.lateness
	r.mu.Unlock()
	if refuse != nil {
		if err := refuse(&op); err != nil {
			return record.Result{}, err
		}
	}
	result, err := r.apply(op)
	if late != nil {
		late(&op)
	}
	return result, err
}

func (r replica) Linearize(ctx context.Context) (record.Positions, error) {
	r.mu.Lock()
	cutOff := r.cutOff || slices.Contains(r.minority, r.name)
	r.mu.Unlock()
	if cutOff {
		return record.Positions{}, fault.New(fault.Unavailable, "no leader")
	}
	return r.Region.Linearize(ctx)
}

func (r replica) Leads() (bool, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	leads, changed := r.NodeLeads(r.name)
	return leads || r.both, changed
}

func (r replica) Alive() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for n := range r.nodes {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

func (r replica) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	r.mu.Lock()
	f := r.nodes[node]
	r.mu.Unlock()
	switch {
	case f == nil:
		return nil, fault.New(fault.Unavailable, "node %s is gone", node)
	case method == progress.MethodAges:
		return f.HandleAges(ctx, r.name, payload)
	case method == reach.MethodReach:
		return f.HandleReach(ctx, r.name, payload)
	case method == noderpc.Recovery:
		return f.Gate().Handle(ctx, r.name, payload)
	case method == MethodForward:
		return f.HandleForward(ctx, r.name, payload)
	}
	return nil, fmt.Errorf("method %d", method)
}
