package core

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// MayWrite authorizes the write of one item, as the call of its kind does.
func MayWrite(c *Caller, x registry.Item) error {
	if err := c.Decide(About(access.VerbPut, x.Ref)); err != nil {
		return err
	}
	gateway, _ := x.Message.(*pb.Gateway)
	return mayServe(c, x.Ref, gateway)
}

// Items writes items in one transaction. It returns the indexes of the policies that are left to a
// rollout.
func (w *Writes) Items(ctx context.Context, c *Caller, items []registry.Item, atOnce bool, o *pb.WriteOptions) (record.Result, []uint32, error) {
	for i, x := range items {
		if err := MayWrite(c, x); err != nil {
			return record.Result{}, nil, registry.InDocument(i, err)
		}
	}
	// An earlier transaction of the same file may have gone through another node.
	if err := w.reads.CatchUp(ctx); err != nil {
		return record.Result{}, nil, err
	}
	var rolling []uint32
	with := w.Of(ctx, c, o)
	build := func(v *registry.View) (op record.Op, err error) {
		op, rolling, err = registry.PutItemsOp(v, items, atOnce, with)
		return op, err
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
	if need <= record.BaseLevel {
		return nil
	}
	s := w.cfg.Region.Status()
	if need <= s.FeatureLevel || len(s.Behind) == 0 && !s.ManualFinish { // it is about to rise
		return nil
	}
	return fault.New(fault.Unsupported, "this operation requires feature level %d; the region stays at level %d until its upgrade is finished", need, s.FeatureLevel).
		WithHint("upgrade every node of the region; `supercluster upgrade check` shows which node is next")
}
