package core

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/overrides"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// What callers do with records of any kind: each call decides whether they may, makes this node show what they ask for, and leaves to its API
// how the answer looks.

// Read gives a record as it is, or was at a revision.
func (e *Records) Read(ctx context.Context, c *Caller, ref registry.Ref, revision uint64, o *pb.ReadOptions) (*Reading, *pb.ReadHeader, record.Record, error) {
	if err := c.Decide(About(access.VerbGet, ref)); err != nil {
		return nil, nil, record.Record{}, err
	}
	level, err := e.reads.Level(ctx, o, record.LevelLinearizable, ref.Kind.Row().Class)
	if err != nil {
		return nil, nil, record.Record{}, err
	}
	v := e.reads.Begin()
	rec, fresh, err := e.Get(ctx, ref, revision, level)
	if err == nil && !overrides.Is(&rec) || fault.Is(err, fault.NotFound) { // an override is not a copy, so it has no age
		if old := v.Bounded(o, func(t Touched) {
			t.Record(&rec.Origin)
			if ref.Kind != record.KindSecret { // placements do not apply to secrets
				t.Name(ref.Tenant, ref.Namespace, ref.Name)
			}
		}); old != nil {
			err = old
		}
	}
	if err != nil {
		return nil, nil, rec, err
	}
	return v, v.headerOf(fresh, ref.Kind), rec, nil
}

// Listing is a part of the records of a kind, in the order of their keys.
type Listing struct {
	registry.Ref // its name is what their names begin with
	// Revision: as they were then; 0 is now.
	Revision uint64
	// After is the key's name of the last record of the part before, which was of Revision; empty for the first part.
	After               string
	Limit, MaxBytes     int
	KeysOnly, CountOnly bool
}

// List reads a part of the records of a kind. The revision of the header is what the next part continues at.
func (e *Records) List(ctx context.Context, c *Caller, l Listing, o *pb.ReadOptions) (*Reading, *pb.ReadHeader, record.RangeResult, error) {
	if err := c.Decide(About(access.VerbList, l.Ref)); err != nil {
		return nil, nil, record.RangeResult{}, err
	}
	rng, err := Find(ctx, e.reads, func(v *registry.View) (record.Range, error) { return registry.ResourceRange(v, l.Ref) })
	if err != nil {
		return nil, nil, record.RangeResult{}, err
	}
	level, err := e.reads.Level(ctx, o, record.LevelLinearizable, l.Kind.Row().Class)
	if err != nil {
		return nil, nil, record.RangeResult{}, err
	}
	if l.After != "" {
		if !strings.HasPrefix(l.After, rng.From) {
			return nil, nil, record.RangeResult{}, pageOutsideList()
		}
		rng.From, level = l.After+"\x00", record.LevelLocal // the past does not change
	}
	rng.Limit, rng.MaxBytes, rng.KeysOnly, rng.CountOnly = l.Limit, l.MaxBytes, l.KeysOnly, l.CountOnly
	ctx, cancel := WithDefaultDeadline(ctx, e.reads.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	v := e.reads.Begin()
	res, fresh, err := e.store.Range(ctx, rng, l.Revision, level)
	if err != nil {
		return nil, nil, res, err
	}
	if err := v.Bounded(o, func(t Touched) {
		if l.Kind != record.KindSecret {
			t.Prefix(l.Tenant, l.Namespace, l.Name)
		}
		for i := range res.Records {
			t.Record(&res.Records[i].Origin)
		}
	}); err != nil {
		if e.listsOverride(v.View, l.Ref, res.Records) {
			err = TooOldWithOverrides(err)
		}
		return nil, nil, res, err
	}
	if l.Revision != 0 {
		fresh.Positions = fresh.Positions.With(rng.Shard, l.Revision)
	}
	return v, v.headerOf(fresh, l.Kind), res, nil
}

// Versions reads the kept versions of a record, newest first.
func (e *Records) Versions(
	ctx context.Context, c *Caller, ref registry.Ref, limit int, o *pb.ReadOptions,
) (*Reading, *pb.ReadHeader, []registry.Version, error) {
	if err := c.Decide(ListOne(ref)); err != nil {
		return nil, nil, nil, err
	}
	if _, err := e.reads.Level(ctx, o, record.LevelLinearizable, ref.Kind.Row().Class); err != nil {
		return nil, nil, nil, err
	}
	v := e.reads.Begin()
	versions, fresh, err := e.History(ctx, ref, limit)
	if err != nil {
		return nil, nil, nil, err
	}
	if err := v.Bounded(o, func(t Touched) {
		if ref.Kind != record.KindSecret {
			t.Name(ref.Tenant, ref.Namespace, ref.Name)
		}
		for i := range versions {
			t.Record(&versions[i].Origin)
		}
	}); err != nil {
		return nil, nil, nil, err
	}
	if len(versions) == 0 {
		e := fault.New(fault.NotFound, "no history found for %s", ref)
		e.Field = "name"
		return nil, nil, nil, e
	}
	return v, v.headerOf(fresh, ref.Kind), versions, nil
}

// headerOf is Header with the revision of the shard that a kind lives in.
func (r *Reading) headerOf(f record.Freshness, k record.Kind) *pb.ReadHeader {
	h := r.Header(f)
	shard, _ := k.Shard()
	h.Revision = f.Positions.Of(shard)
	return h
}

// Written is what became of a put.
type Written struct {
	Op     record.Op
	Result record.Result
	Writer record.Writer
	// Message is what was written, without its place in history; nil where the store decides a part of it.
	Message proto.Message
}

// Resource writes a record of any kind, named by ref.
func (w *Writes) Resource(ctx context.Context, c *Caller, ref registry.Ref, in *pb.Resource, cond registry.Condition, o *pb.WriteOptions) (Written, error) {
	verb := putVerb(cond.CreateOnly)
	if err := mayWrite(c, verb, ref, contentOf(ref.Kind, in)); err != nil {
		return Written{}, err
	}
	staged := !cond.AtOnce && registry.WantsRollout(in)
	item := registry.ItemIn(ref, in)
	if staged || ref.Kind == record.KindWebhook || followsStored(item) { // the write depends on the stored version
		if err := w.reads.CatchUp(ctx); err != nil {
			return Written{}, err
		}
	}
	with, remember, err := w.withinTenant(ctx, c, ref, o)
	if err != nil {
		return Written{}, err
	}
	out := Written{Writer: with.Writer}
	build := func(v *registry.View) (op record.Op, err error) {
		op, out.Message, err = registry.PutResourceOp(v, in, cond, with)
		if err == nil && !cond.CreateOnly {
			err = registry.KeepProtections(v, item, op.Txn)
		}
		return op, err
	}
	write := func() (_ record.Result, err error) {
		if ref.Kind == record.KindNamespace {
			out.Op, out.Result, err = w.putNamespace(ctx, c, ref, in.GetNamespace(), build)
			return out.Result, err
		}
		out.Op, out.Result, err = w.replace(ctx, c, verb, ref, build)
		return out.Result, err
	}
	if followsStored(item) && cond.ExpectRevision == 0 && !cond.CreateOnly {
		_, err = w.outlastValues(ctx, write)
	} else {
		_, err = write()
	}
	// These writes also fail if the part of the view that they copy has just changed.
	guarded := registry.IsTrafficKind(ref.Kind) || ref.Kind == record.KindTenant || ref.Kind == record.KindWebhook
	if fault.Is(err, fault.Exists) && !cond.CreateOnly || guarded && fault.Is(err, fault.Conflict) {
		if err := w.reads.CatchUp(ctx); err != nil {
			return out, err
		}
		_, err = write()
	}
	if err == nil && registry.Viewed(ref.Kind) {
		w.Settle(ctx, out.Op, out.Result)
	}
	return out, remember(err)
}

// Config is Resource for a config entry, which needs no review, rollout or view. It is the most frequent write.
func (w *Writes) Config(ctx context.Context, c *Caller, ref registry.Ref, in *pb.Config, cond registry.Condition, o *pb.WriteOptions) (out Written, err error) {
	if out, err = w.PrepareConfig(ctx, c, ref, in, cond, o); err == nil {
		out.Result, err = w.Propose(ctx, out.Op)
	}
	return out, err
}

// PrepareConfig authorizes and builds the write of Config, but does not propose it.
func (w *Writes) PrepareConfig(
	ctx context.Context, c *Caller, ref registry.Ref, in *pb.Config, cond registry.Condition, o *pb.WriteOptions,
) (out Written, err error) {
	if err := mayWrite(c, putVerb(cond.CreateOnly), ref, nil); err != nil {
		return out, err
	}
	with := w.Of(ctx, c, o)
	out.Writer = with.Writer
	out.Op, err = Find(ctx, w.reads, func(v *registry.View) (op record.Op, err error) {
		op, out.Message, err = registry.PutConfigOp(v, in, cond, with)
		return op, err
	})
	return out, err
}

// withinTenant is Of, and makes the request ID of a role or a binding specific to its tenant. The store keeps these IDs for the
// whole region, so one tenant's write would pass for a retry of another's. The result of the write must pass through remember.
func (w *Writes) withinTenant(
	ctx context.Context, c *Caller, ref registry.Ref, o *pb.WriteOptions,
) (with registry.Write, remember func(error) error, err error) {
	with = w.Of(ctx, c, o)
	if with.RequestID == "" || !rbac.Holds(record.Key{Kind: ref.Kind}) {
		return with, func(err error) error { return err }, nil
	}
	sum := sha256.Sum256([]byte(ref.Tenant + "/" + with.RequestID))
	with.RequestID = hex.EncodeToString(sum[:16])
	_, err = w.Recall(ctx, ref.Tenant, o) // the store recognizes a duplicate
	return with, func(err error) error {
		if err == nil {
			w.Remember(ctx, ref.Tenant, o)
		}
		return err
	}, err
}

// putVerb returns the verb that a put requires. `put` includes `create`.
func putVerb(createOnly bool) access.Verb {
	if createOnly {
		return access.VerbCreate
	}
	return access.VerbPut
}

// PrepareConfigDelete authorizes and builds what Delete proposes for a config entry, which needs no review or view.
func (w *Writes) PrepareConfigDelete(
	ctx context.Context, c *Caller, ref registry.Ref, expect uint64, o *pb.WriteOptions,
) (record.Op, error) {
	if err := mayWrite(c, access.VerbDelete, ref, nil); err != nil {
		return record.Op{}, err
	}
	with := w.Of(ctx, c, o)
	return Find(ctx, w.reads, func(v *registry.View) (record.Op, error) { return registry.DeleteResourceOp(v, ref, expect, with) })
}

// Delete removes a record of any kind.
func (w *Writes) Delete(ctx context.Context, c *Caller, ref registry.Ref, expect uint64, o *pb.WriteOptions) (record.Result, error) {
	if err := mayWrite(c, access.VerbDelete, ref, nil); err != nil {
		return record.Result{}, err
	}
	with, remember, err := w.withinTenant(ctx, c, ref, o)
	if err != nil {
		return record.Result{}, err
	}
	build := func(v *registry.View) (record.Op, error) { return registry.DeleteResourceOp(v, ref, expect, with) }
	op, res, err := w.replace(ctx, c, access.VerbDelete, ref, build)
	if registry.IsTrafficKind(ref.Kind) && (fault.Is(err, fault.Conflict) || fault.Is(err, fault.Exists)) { // the rollout may have changed
		if err := w.reads.CatchUp(ctx); err != nil {
			return res, err
		}
		op, res, err = w.replace(ctx, c, access.VerbDelete, ref, build)
	}
	if err == nil && registry.Viewed(ref.Kind) {
		w.Settle(ctx, op, res)
	}
	return res, remember(err)
}
