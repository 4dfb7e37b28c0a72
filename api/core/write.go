package core

import (
	"context"
	"crypto/rand"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// SettleTimeout bounds how long the answer of a write waits for the view of this node. The write is durable by
// then: a view that is later than this shows it later.
const SettleTimeout = 2 * time.Second

// conflictRetries is how often a write that the client did not tie to a revision is made again from a newer view.
const conflictRetries = 3

// Writes has the region apply what callers want, and answers when this node shows it.
type Writes struct {
	cfg     Config
	reads   *Reads
	tenants *TenantQuotas
	// reached is a feature level that the region has. It saves reading the status, which is slow.
	reached atomic.Uint32
}

// Of gives what goes with a write beside its content.
func (w *Writes) Of(ctx context.Context, c *Caller, o *pb.WriteOptions) registry.Write {
	return registry.Write{
		RequestID:   o.GetRequestId(),
		Seen:        seenBy(o),
		Writer:      record.Writer{Time: c.Began.UnixNano(), Actor: c.Principal.Name, Message: o.GetMessage()},
		Trace:       w.traceOf(ctx),
		NewID:       newID,
		Secrets:     w.cfg.Secrets,
		TenantBound: c.TenantBound(),
	}
}

// TenantBound reports whether the health checks and login methods of a caller must stay off the server's loopback.
// Callers from the certificate lists are trusted with it, even if they are limited to a tenant.
func (c *Caller) TenantBound() bool {
	return (c.Principal.Identity != nil || c.Forwarded()) && !c.Principal.RegionWide(access.VerbPut, access.KindInstance)
}

// newID gives random bytes; crypto/rand does not fail.
func newID() (id [16]byte) {
	_, _ = rand.Read(id[:])
	return id
}

// seenBy gives the revision that the client had seen when it first sent its request id. Without one the id counts as first sent now: a
// tenant that has forgotten its first ids would otherwise refuse every new one of that client.
func seenBy(o *pb.WriteOptions) uint64 {
	if o.GetSeenRevision() == 0 {
		return math.MaxUint64
	}
	return o.GetSeenRevision()
}

// traceOf gives the trace context of a call as a commit keeps it.
func (w *Writes) traceOf(ctx context.Context) record.Trace {
	if !w.cfg.Traced {
		return record.Trace{}
	}
	sc := trace.SpanContextFromContext(ctx)
	if !sc.IsValid() {
		return record.Trace{}
	}
	return record.Trace{TraceID: sc.TraceID(), SpanID: sc.SpanID(), Flags: uint8(sc.TraceFlags())}
}

// Propose has the region apply an operation and judges the result.
func (w *Writes) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	if op.Txn != nil && op.Txn.Shard == record.ShardSystem && w.cfg.SharedAccess != nil {
		return w.proposeShared(ctx, op)
	}
	return w.propose(ctx, op)
}

func (w *Writes) propose(ctx context.Context, op record.Op) (record.Result, error) {
	res, err := w.submit(ctx, op)
	return res, w.judge(op, res, err)
}

// judge returns the error of a write, given what the region has returned for its operation.
func (w *Writes) judge(op record.Op, res record.Result, err error) error {
	if err != nil && res.Status == record.StatusOK {
		return err
	}
	return w.outcome(op, res)
}

// Apply is Propose for operations that the registry has not built. A comparison that does not hold is no error.
func (w *Writes) Apply(ctx context.Context, op record.Op) (record.Result, error) {
	res, err := w.submit(ctx, op)
	return res, w.judgeQuota(op, res, err)
}

// judgeQuota is judge for Apply.
func (w *Writes) judgeQuota(op record.Op, res record.Result, err error) error {
	if res.Status == record.StatusQuota {
		return w.tenants.rejectedWrite(op, res)
	}
	return err
}

// outcome judges the result of an operation in the words of the registry. What has its home elsewhere names that region, of which the store
// knows the id.
func (w *Writes) outcome(op record.Op, res record.Result) error {
	if res.Status == record.StatusQuota {
		return w.tenants.rejectedWrite(op, res)
	}
	if res.Status != record.StatusNotHome || res.Home == ([16]byte{}) {
		return registry.Outcome(op, res)
	}
	what := "the records in the transaction"
	if op.Txn != nil && (len(op.Txn.Then) == 1 || len(op.Txn.Then) == 2 && op.Txn.Then[1].Key.Kind == record.KindRollout) {
		what = strconv.Quote(op.Txn.Then[0].Key.Name)
	}
	hint := "send the write to that region; this region only has a copy"
	if _, inGroup := w.cfg.Views.View().Group(res.Home); inGroup {
		hint = "allow forwarding, because a group has no clients of its own"
	}
	return fault.New(fault.NotHome, "the home of %s is region %q", what, w.cfg.Views.View().HomeOf(&record.Origin{Home: res.Home})).
		WithHint("%s", hint).WithRevision(res.Revision)
}

// Build makes an operation of a view.
type Build = func(v *registry.View) (record.Op, error)

// Write builds an operation from the view, proposes it, and waits until this node's view shows it.
func (w *Writes) Write(ctx context.Context, build Build) (record.Result, error) {
	op, res, err := w.Put(ctx, build)
	if err == nil {
		w.Settle(ctx, op, res)
	}
	return res, err
}

// Rewrite is Write for operations that the client did not tie to a revision but whose transaction compares one,
// because it was built from a view: when another write came between, it is built again.
func (w *Writes) Rewrite(ctx context.Context, build Build) (record.Result, error) {
	for attempt := 1; ; attempt++ {
		res, err := w.Write(ctx, build)
		if !fault.Is(err, fault.Conflict) || attempt == conflictRetries {
			return res, err
		}
		if err := w.reads.CatchUp(ctx); err != nil {
			return record.Result{}, err
		}
	}
}

// Put is Write without the wait for the view: what is read from the store is shown there before its write is answered.
func (w *Writes) Put(ctx context.Context, build Build) (record.Op, record.Result, error) {
	op, err := Find(ctx, w.reads, build)
	if err != nil {
		return op, record.Result{}, err
	}
	res, err := w.Propose(ctx, op)
	return op, res, err
}

// Txn is Put for transactions whose comparisons are the caller's: that one does not hold is an answer and no error.
func (w *Writes) Txn(ctx context.Context, build Build) (record.Op, record.Result, error) {
	op, err := Find(ctx, w.reads, build)
	if err != nil {
		return op, record.Result{}, err
	}
	res, err := w.submit(ctx, op)
	switch {
	case res.Status != record.StatusOK:
		err = w.outcome(op, res)
	case fault.Is(err, fault.TooLarge):
		err = fault.New(fault.TooLarge, "a transaction must not exceed %s, including names", fault.Size(record.MaxEntryBytes)).WithHint("split it into smaller transactions")
	}
	return op, res, err
}

// Settle waits, within bounds, until the view covers a write: whoever wrote through this node reads it here.
func (w *Writes) Settle(ctx context.Context, op record.Op, res record.Result) {
	at := record.Positions{}.With(shardOf(op), res.Revision)
	if res.Revision > 0 && w.cfg.Views.View().At().Covers(at) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, SettleTimeout)
	defer cancel()
	if err := w.cfg.Views.Wait(ctx, at); err != nil {
		w.cfg.Log.Debug("timed out waiting for the view to apply a write", "revision", res.Revision, "error", err)
	}
}

// shardOf says in which shard an operation gets its revision.
func shardOf(op record.Op) uint32 {
	switch {
	case op.Txn != nil:
		return op.Txn.Shard
	case op.Compact != nil:
		return op.Compact.Shard
	default:
		return record.ShardSystem
	}
}

// WriteHeader is the header of the answer of a write.
func WriteHeader(res record.Result) *pb.WriteHeader {
	return &pb.WriteHeader{Revision: res.Revision, Duplicate: res.Duplicate}
}
