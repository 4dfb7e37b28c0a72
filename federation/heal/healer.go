package heal

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/imports"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/region/state"
)

// The pause between two rounds of a healing doubles from firstWait to lastWait.
const (
	firstWait = 50 * time.Millisecond
	lastWait  = time.Second
)

// firstMemberWait bounds awaitsFirstMember.
const firstMemberWait = 20 * time.Second

// Healer restores the settings and records that this region has lost and that its peers still have.
type Healer struct {
	// SignsPeers makes the region publish a signed list of its peers, with the result of OwnPart. Listed returns the list by
	// which it is rejoining. The functions may be nil. All must be set before Heal is called.
	SignsPeers bool
	OwnPart    func() peering.OwnPart
	Listed     func(state.Reader) (*peering.PeerList, error)

	here  *local.Region
	peers *peering.Registry
	links *imports.Uplinks
	fence *Fence
	start atomic.Pointer[start]
	// working keeps an operator from ending a healing in the middle of a round.
	working *semaphore.Weighted

	isolation isolation
	recovered atomic.Pointer[recoveredList]

	// A full disk keeps these from being stored.
	mu      sync.Mutex
	unkept  *pb.Healing
	unsaved *pb.StoredRecovery

	// working guards these.
	fencedAt  int64 // identifies the healing that began and wait belong to
	began     time.Time
	next      time.Time
	wait      retry.Backoff
	signed    int64  // the time of the newest head that was recovered
	published uint64 // the system revision at which the setup was last compared
	// publishedOwn is the result of OwnPart at that time.
	publishedOwn peering.OwnPart
	loginPace    *rate.Limiter
}

// start is the state in which this process found the store.
type start struct {
	at              record.Positions
	fencedAt        int64
	tracksIsolation bool
}

// New returns a Healer. Begun must be called before Heal.
func New(here *local.Region, peers *peering.Registry, links *imports.Uplinks, fence *Fence) *Healer {
	return &Healer{
		here: here, peers: peers, links: links, fence: fence, working: semaphore.NewWeighted(1),
		loginPace: rate.NewLimiter(rate.Every(loginEvery), loginBurst),
	}
}

// Begun records the revisions at which this process began, which separate the old data from later
// writes. It waits until the store can be read, and returns false if ctx ends first.
func (f *Healer) Begun(ctx context.Context) bool {
	for {
		err := f.here.Read(func(r state.Reader) error {
			row, _, err := state.ReadFederation(r)
			if err != nil {
				return err
			}
			tracks, err := tracksIsolation(r)
			if err != nil {
				return err
			}
			at, err := state.PositionsOf(r)
			if err == nil {
				f.start.Store(&start{at, row.FencedAt, tracks})
			}
			return err
		})
		if err == nil {
			return true
		}
		f.here.Log.Debug("cannot read the starting revision of this process yet", "error", err)
		if !lifecycle.Sleep(ctx, firstWait) {
			return false
		}
	}
}

// Started returns the revision at which this process began, or 0 before Begun.
func (f *Healer) Started() uint64 {
	if s := f.start.Load(); s != nil {
		return s.at.Data
	}
	return 0
}

// Heal runs one round of healing if the region is fenced because of old data, and ends the fence
// when nothing is missing. Otherwise it publishes the settings that a later healing needs. The
// leader calls it periodically, and runs the backfills between two calls.
func (f *Healer) Heal(ctx context.Context) error {
	if !f.working.TryAcquire(1) {
		return nil
	}
	defer f.working.Release(1)
	h, err := f.resume()
	if err != nil {
		return err
	}
	if h == nil {
		return errors.Join(f.trackIsolation(ctx), f.keepLate(ctx), f.publishSetup(ctx))
	}
	if f.fencedAt != h.row.FencedAt {
		f.fencedAt, f.began, f.next, f.wait, f.signed = h.row.FencedAt, time.Now(), time.Time{}, retry.Backoff{First: firstWait, Max: lastWait}, 0
		f.here.Log.Warn("healing from peers", "reason", h.row.Reason)
	}
	if time.Now().Before(f.next) {
		return nil
	}
	if err := h.save(ctx); err != nil { // the starting revisions must outlive this process
		return err
	}
	complete, err := h.round(ctx)
	// A channel that keeps failing is transferred again in each round, so that takes at most half of the time.
	f.next = time.Now().Add(max(f.wait.Next(), h.wasted))
	if err = errors.Join(err, h.save(ctx)); err != nil || !complete {
		return err
	}
	_, err = h.finish(ctx, record.Mint{})
	return err
}

// Unfence ends a fence by decision of an operator, and returns the new incarnation. If the region
// is healing, this accepts the loss of what it has not recovered.
func (f *Healer) Unfence(ctx context.Context, w record.Writer) (uint64, error) {
	if f.working.Acquire(ctx, 1) != nil {
		return 0, stillRecovering()
	}
	defer f.working.Release(1)
	if _, err := f.here.Store.Linearize(ctx); err != nil {
		return 0, err
	}
	h, err := f.resume()
	switch {
	case err != nil:
		return 0, err
	case h == nil:
		return f.fence.Unfence(ctx, w)
	case h.Status == nil, h.awaitsFirstMember():
		return 0, stillRecovering()
	}
	return h.finish(ctx, record.Mint{Operator: true, Writer: w})
}

// awaitsFirstMember reports whether a group has only just begun to heal, and has not heard from any region. It runs in one of
// them, whose copies must not be given up because the link takes a moment to open.
func (h *healing) awaitsFirstMember() bool {
	if h.f.here.Identity.Group == nil || slices.Contains(slices.Collect(maps.Values(h.Asked)), true) {
		return false
	}
	return h.f.fencedAt != h.row.FencedAt || time.Since(h.f.began) < firstMemberWait
}

func stillRecovering() error {
	return fault.New(fault.Unavailable, "the region is recovering records from its peers, and does not know yet what is missing").
		WithHint("try again in a moment; `supercluster federation status` shows the progress")
}

// finish stores the report, tells the peers what was recovered, and starts the next incarnation.
func (h *healing) finish(ctx context.Context, mint record.Mint) (uint64, error) {
	f, report := h.f, h.Report
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), rpc.Timeout)
	defer done()
	if err := h.closeUnconfirmed(ctx); err != nil {
		return 0, err
	}
	if err := h.nameLosses(); err != nil {
		return 0, err
	}
	report.Incomplete = mint.Operator || len(h.Status.GetObstacles()) > 0
	fitReport(report)
	unkept, err := f.keepReport(ctx, report)
	if err != nil {
		return 0, err
	}
	if _, err := f.peers.ChangeSelf(ctx, h.writer(), func(doc *pb.Region) error {
		return f.here.Read(func(r state.Reader) error {
			channels, err := state.Channels(r)
			doc.Recovered = h.lineage(channels)
			return err
		})
	}); err != nil && !fault.Is(err, fault.Exhausted) { // without it, peers only keep more than they need
		return 0, err
	}
	mint.Incarnation, mint.Seen = h.row.Incarnation, h.highestIncarnation(ctx)
	result, err := f.here.Propose(ctx, record.Op{Type: record.OpMint, Mint: &mint})
	if err != nil {
		return 0, err
	}
	f.mu.Lock()
	f.unkept = unkept
	f.mu.Unlock()
	f.fence.healed()
	f.here.Log.Warn("healed from peers; started a new incarnation", "restored", report.Restored, "kept", report.Kept,
		"kept_names", report.KeptNames, "unreachable", report.Unreachable, "lost", report.Lost, "by_operator", mint.Operator)
	return uint64(result.ID), nil
}
