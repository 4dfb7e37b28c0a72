package heal

import (
	"context"
	"sync"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Fence stops the exports of this region when it runs on old data or has a clone. The proof is a head that the region signed and that does not match its own
// channels. Peers send such heads with pulls, offers and refusals.
type Fence struct {
	here   *local.Region
	guard  feed.Guard
	fences metric.Int64Counter // by kind

	mu    sync.Mutex
	proof *record.FeedHead // the newest such head since the region healed last
}

// NewFence returns a Fence that verifies signatures with keys.
func NewFence(here *local.Region, keys feed.Keys) (*Fence, error) {
	f := &Fence{here: here, guard: feed.Guard{Self: here.Identity.RegionID, Keys: keys, Started: here.Now().UnixNano()}}
	var err error
	f.fences, err = here.Meter.Int64Counter("supercluster.federation.fences", metric.WithDescription("Times this region fenced itself, by kind."))
	if err != nil {
		return nil, err
	}
	for _, kind := range []string{"healing", "clone"} { // Prometheus sees no increase in a counter that appears with 1
		f.fences.Add(context.Background(), 0, metric.WithAttributes(attribute.String("kind", kind)))
	}
	return f, nil
}

// Judge checks a head that this region signed according to a peer, and fences the region if it proves lost data or a clone.
func (f *Fence) Judge(ctx context.Context, head []byte) {
	if len(head) == 0 {
		return
	}
	var op *record.Op
	look := func(r state.Reader) (err error) {
		op, err = f.guard.Judge(r, head)
		return err
	}
	if err := f.here.Read(look); err != nil || op == nil {
		return
	}
	f.prove(head)
	// This node may only be behind its region: check again after it has caught up.
	if _, err := f.here.Store.Linearize(ctx); err != nil {
		return
	}
	if err := f.here.Read(look); err != nil || op == nil {
		return
	}
	if err := f.set(ctx, op.SetFence); err != nil {
		f.here.Log.Debug("a fence was not needed or could not be set", "error", err)
	}
}

func (f *Fence) set(ctx context.Context, fence *record.SetFence) error {
	if _, err := f.here.Propose(ctx, record.Op{Type: record.OpFence, SetFence: fence}); err != nil {
		return err
	}
	f.count(fence.Fence)
	f.here.Log.Error("this region fenced itself", "fence", fence.Fence, "reason", fence.Reason)
	return nil
}

// count counts a fence by its kind.
func (f *Fence) count(fence record.Fence) {
	kind := "healing"
	if fence == record.FenceClone {
		kind = "clone"
	}
	f.fences.Add(context.Background(), 1, metric.WithAttributes(attribute.String("kind", kind)))
}

// prove stores a head that proves a loss, if it is the newest.
func (f *Fence) prove(encoded []byte) {
	head, err := record.DecodeFeedHead(encoded)
	if err != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.proof == nil || head.Position.After(f.proof.Position) {
		f.proof = &head
	}
}

// proven returns the newest head that proved a loss since the region healed last, or nil.
func (f *Fence) proven() *record.FeedHead {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.proof
}

// healed clears the proof.
func (f *Fence) healed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.proof = nil
}

// JudgeAll calls Judge for each head in a call of a peer, in the encoding of feed.AppendSized.
func (f *Fence) JudgeAll(ctx context.Context, heads []byte) error {
	for shown := 0; len(heads) > 0; shown++ {
		head, rest, ok := feed.CutSized(heads)
		if !ok || shown == feed.MaxShown {
			return fault.New(fault.Invalid, "a peer sent malformed heads, or more than %d heads", feed.MaxShown)
		}
		f.Judge(ctx, head)
		heads = rest
	}
	return nil
}

// Unfence ends the fence of a region that had a clone, by decision of an operator, and returns the new incarnation.
func (f *Fence) Unfence(ctx context.Context, w record.Writer) (uint64, error) {
	var row record.Federation
	if err := f.here.Read(func(r state.Reader) (err error) {
		row, _, err = state.ReadFederation(r)
		return err
	}); err != nil {
		return 0, err
	}
	if row.Fence == record.FenceNone {
		return 0, fault.New(fault.Conflict, "the region is not fenced")
	}
	r, err := f.here.Propose(ctx, record.Op{Type: record.OpMint, Mint: &record.Mint{Incarnation: row.Incarnation, Seen: row.Seen, Operator: true, Writer: w}})
	return uint64(r.ID), err
}
