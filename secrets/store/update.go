package store

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

const (
	// updateTimeout limits an update whose context has no deadline.
	updateTimeout = 10 * time.Second
	// settleTimeout limits the wait for the view after a write, which is durable by then.
	settleTimeout = 2 * time.Second
	// maxAttempts limits the transactions of one update, each of which is an entry in the log.
	maxAttempts = 200
	// maxRetryPause limits the random pause that keeps the retries of several nodes apart.
	maxRetryPause = 5 * time.Millisecond
)

// Change describes an update of one secret.
type Change struct {
	Ref registry.Ref
	// Write may have a request ID. An update that repeats one changes nothing, and returns the result
	// of the first, even if Edit now fails.
	Write registry.Write
	// Edit changes the draft. It is called again if the secret changes concurrently, so it must have
	// no other effect.
	Edit func(d *Draft) error
	// Propose, if set, proposes the operation and converts its result to an error.
	Propose func(context.Context, record.Op) (record.Result, error)
	// AsHome makes a change to a secret that other regions copy wait while this region may have missed a takeover of it.
	AsHome bool
}

// Update applies a change atomically, and returns the metadata after it, which is nil if the secret
// was removed. When it returns, the view of this node shows the change. It fails as Busy, without
// effect, if other writers keep changing the secret.
func (s *Store) Update(ctx context.Context, c Change) (*pb.Secret, record.Result, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, updateTimeout)
		defer cancel()
	}
	if err := s.awaitPeers(ctx, &c); err != nil { // before the turn, which replication needs to follow a takeover
		return nil, record.Result{}, err
	}
	release, ok := s.turns.take(ctx, c.Ref)
	if !ok {
		return nil, record.Result{}, contended(c.Ref)
	}
	defer release()
	if c.Propose == nil {
		c.Propose = s.propose
	}
	// A write can be built from any view, because its transaction verifies the view. Any other outcome
	// counts only once the view has caught up.
	for attempts, caughtUp := 0, false; ; {
		d, op, err := s.build(ctx, &c)
		if err != nil || op.Txn == nil {
			if caughtUp && (d == nil || !d.outdated) {
				return s.unchanged(ctx, &c, d, err)
			}
			if caughtUp { // another write has removed a version that the edit reads
				if attempts++; attempts >= maxAttempts {
					return nil, record.Result{}, contended(c.Ref)
				}
			}
			if err := s.CatchUp(ctx); err != nil {
				return nil, record.Result{}, err
			}
			caughtUp = true
			continue
		}
		res, err := c.Propose(ctx, op)
		switch attempts++; {
		case err == nil:
			return s.written(ctx, d, res)
		case res.Txn == nil || res.Txn.Succeeded:
			return nil, res, err
		case attempts >= maxAttempts || !s.awaitRetry(ctx, res, attempts):
			return nil, record.Result{}, contended(c.Ref)
		}
	}
}

func (s *Store) awaitPeers(ctx context.Context, c *Change) error {
	gate, gated := s.region.(interface{ AwaitCheck(context.Context) error })
	if !gated || !c.AsHome {
		return nil
	}
	if m, exists := s.views.View().Secret(c.Ref.NamespaceKey, c.Ref.Name); !exists || len(m.Message.GetRegions()) == 0 {
		return nil
	}
	return gate.AwaitCheck(ctx)
}

func contended(ref registry.Ref) error {
	return fault.New(fault.Busy, "too many concurrent writes to %s", ref).WithHint("nothing was changed; retry later")
}

// awaitRetry waits until the view shows the write that a transaction conflicted with.
func (s *Store) awaitRetry(ctx context.Context, res record.Result, attempts int) bool {
	if attempts > 1 && !lifecycle.Sleep(ctx, rand.N(maxRetryPause)) {
		return false
	}
	return s.views.Wait(ctx, record.Positions{Data: res.Revision}) == nil && ctx.Err() == nil
}

// build runs the edit of a change. The operation is zero if the edit changed nothing, and the draft is
// nil if the name is invalid or its namespace does not exist.
func (s *Store) build(ctx context.Context, c *Change) (*Draft, record.Op, error) {
	v := s.views.View()
	at, err := locate(v, c.Ref)
	if err != nil {
		return nil, record.Op{}, err
	}
	d := &Draft{Now: time.Now(), View: v, store: s, at: at, writer: c.Write.Writer, values: map[uint64]*pb.SecretValue{}}
	old, exists := v.Secret(c.Ref.NamespaceKey, c.Ref.Name)
	if d.Exists = exists; exists {
		d.Secret, d.meta = proto.CloneOf(old.Message), old.Meta
	} else {
		d.Secret = &pb.Secret{Tenant: c.Ref.Tenant, Namespace: c.Ref.Namespace, Name: c.Ref.Name}
	}
	if d.Secret.Status == nil {
		d.Secret.Status = &pb.SecretStatus{Created: timestamppb.New(d.Now)}
	}
	if err := d.findMount(ctx); err != nil {
		return d, record.Op{}, err
	}
	mount := d.Secret.GetVaultMount()
	if err := c.Edit(d); err != nil {
		return d, record.Op{}, err
	}
	if d.Secret != nil {
		d.Secret.Meta, d.Secret.Source = nil, nil
		secretspec.MarkExpired(d.Secret, d.Now)
	}
	if d.Secret == nil && !exists || exists && len(d.values) == 0 && proto.Equal(d.Secret, old.Message) {
		return d, record.Op{}, nil
	}
	if d.Secret != nil && d.Secret.GetVaultMount() == mount {
		if err := d.recordMount(ctx); err != nil {
			return d, record.Op{}, err
		}
	}
	values, err := d.valueOps(ctx)
	if err != nil {
		return d, record.Op{}, err
	}
	op, err := registry.SecretOp(at.key, d.meta.ModifyRevision, d.Secret, values, c.Write)
	return d, op, err
}

// written returns the result of an update whose transaction succeeded, now or in an earlier request.
func (s *Store) written(ctx context.Context, d *Draft, res record.Result) (*pb.Secret, record.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	_ = s.views.Wait(ctx, record.Positions{Data: res.Revision}) // a later view shows the write
	switch {
	case d.Secret == nil:
		return nil, res, nil
	case res.Duplicate:
		m, err := s.writtenAt(ctx, d, res.Revision)
		return m, res, err
	}
	meta := registry.Meta{CreateRevision: d.meta.CreateRevision, ModifyRevision: res.Revision, Version: d.meta.Version + 1}
	if !d.Exists {
		meta.CreateRevision = res.Revision
	}
	d.Secret.Meta = meta.Answer(d.View.Region())
	return d.Secret, res, nil
}

// unchanged returns the result of an update whose edit failed or changed nothing. That may be the
// effect of an earlier attempt of the same request, so it asks the store about the request ID.
func (s *Store) unchanged(ctx context.Context, c *Change, d *Draft, cause error) (*pb.Secret, record.Result, error) {
	if d != nil && c.Write.RequestID != "" && !fault.Is(cause, fault.Denied) {
		// No record has this revision, and the store does not remember a failed comparison.
		probe, err := registry.SecretOp(d.at.key, math.MaxUint64, &pb.Secret{}, nil, c.Write)
		if err != nil {
			return nil, record.Result{}, err
		}
		res, err := c.Propose(ctx, probe)
		if err == nil {
			return s.written(ctx, d, res)
		}
		if res.Txn == nil {
			return nil, res, err
		}
	}
	if cause != nil {
		return nil, record.Result{}, cause
	}
	if d.Secret != nil {
		d.Secret.Meta = d.meta.Answer(d.View.Region())
	}
	return d.Secret, record.Result{Revision: d.View.At().Data}, nil
}

// writtenAt returns the metadata that a repeated request wrote at a revision.
func (s *Store) writtenAt(ctx context.Context, d *Draft, revision uint64) (*pb.Secret, error) {
	rec, found, _, err := s.region.Get(ctx, d.at.key, 0, record.LevelLocal)
	if err == nil && (!found || rec.ModifyRevision != revision) {
		rec, found, _, err = s.region.Get(ctx, d.at.key, revision, record.LevelLocal)
	}
	m := &pb.Secret{}
	switch {
	case fault.Is(err, fault.Compacted):
		return nil, fault.New(fault.Compacted, "the request was applied at revision %d, but its result has been compacted", revision).
			WithHint("do not repeat the write; `supercluster secret history` lists the versions")
	case err != nil:
		return nil, err
	case !found || rec.ModifyRevision != revision:
		return nil, fault.Field("options.request_id", "was already used for a write to something other than %s", d.at.ref).
			WithHint("use a new request ID for each write")
	case proto.Unmarshal(rec.Value, m) != nil:
		return nil, damaged()
	}
	m.Tenant, m.Namespace, m.Name = d.at.ref.Tenant, d.at.ref.Namespace, d.at.ref.Name
	m.Meta = registry.Meta{CreateRevision: rec.CreateRevision, ModifyRevision: revision, Version: rec.Version}.Answer(d.View.Region())
	return m, nil
}

func (s *Store) propose(ctx context.Context, op record.Op) (record.Result, error) {
	res, err := s.region.Propose(ctx, op)
	if err != nil && res.Status == record.StatusOK {
		return res, err
	}
	return res, registry.Outcome(op, res)
}
