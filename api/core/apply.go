package core

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/upgrade/floor"
)

// Items writes items in one transaction. It returns the indexes of the policies that are left to a
// rollout.
func (w *Writes) Items(ctx context.Context, c *Caller, items []registry.Item, atOnce bool, o *pb.WriteOptions) (record.Result, []uint32, error) {
	var policies []registry.Ref
	for i, x := range items {
		if err := MayWrite(c, w.cfg.Views.View(), x); err != nil {
			return record.Result{}, nil, registry.InDocument(i, err)
		}
		if dependsOnStored(c, access.VerbPut, x.Ref) {
			policies = append(policies, x.Ref)
		}
	}
	// An earlier transaction of the same file may have gone through another node.
	if err := w.reads.CatchUp(ctx); err != nil {
		return record.Result{}, nil, err
	}
	var rolling []uint32
	with := w.Of(ctx, c, o)
	build := Replacing(c, access.VerbPut, func(v *registry.View) (op record.Op, err error) {
		op, rolling, err = registry.PutItemsOp(v, items, atOnce, with)
		return op, err
	}, policies...)
	if slices.ContainsFunc(items, followsStored) {
		res, err := w.outlastValues(ctx, func() (record.Result, error) { return w.Write(ctx, build) })
		return res, rolling, err
	}
	res, err := w.Rewrite(ctx, build)
	if fault.Is(err, fault.Exists) { // another node started a rollout of one of the policies
		if err := w.reads.CatchUp(ctx); err != nil {
			return res, nil, err
		}
		res, err = w.Rewrite(ctx, build)
	}
	return res, rolling, err
}

// Supported returns the error that the region would give an operation for its feature level.
func (w *Writes) Supported(op record.Op) error {
	need := op.Level()
	if need <= max(floor.Level, w.reached.Load()) {
		return nil
	}
	s := w.cfg.Region.Status()
	w.reached.Store(s.FeatureLevel)
	if need <= s.FeatureLevel || len(s.Behind) == 0 && !s.ManualFinish { // it is about to rise
		return nil
	}
	return fault.New(fault.Unsupported, "this operation requires feature level %d; the region stays at level %d until its upgrade is finished", need, s.FeatureLevel).
		WithHint("upgrade every node of the region; `supercluster upgrade check` shows which node is next")
}
