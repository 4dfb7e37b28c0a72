package core

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// nodeRemoval removes a catalog node together with its instances. An instance whose node has no
// record counts as passing, so the node is never removed before them.
type nodeRemoval struct {
	writes *Writes
	node   registry.InstanceKey
	with   registry.Write
	// caller is nil at the end of a drain, which was authorized for the instances of revision drained.
	caller  *Caller
	drained uint64
}

// hosted returns the instances on the node, or none if the key is not that of a node.
func (n nodeRemoval) hosted(v *registry.View) []*registry.InstanceView {
	if in, ok := v.Instance(n.node); !ok || !in.IsNode() {
		return nil
	}
	return slices.Collect(v.NodeInstances(n.node.Service.In(), n.node.Scope, n.node.ID))
}

// authorize returns an error unless the caller may delete all of the instances.
func (n nodeRemoval) authorize(instances []*registry.InstanceView) error {
	for _, in := range instances {
		if n.caller == nil && in.ModifyRevision > n.drained {
			return fault.New(fault.Conflict, "the drain of the node was not authorized for instance %q", in.Key.ID)
		}
		if r := About(access.VerbDelete, instanceRef(in.Key)); n.caller != nil && !n.caller.Principal.Allows(r) {
			return n.caller.Decide(r)
		}
	}
	return nil
}

// run removes the node with the transaction of build, and adds the instances to it. Those that do
// not fit go first, under the same conditions.
func (n nodeRemoval) run(ctx context.Context, build Build) (res record.Result, err error) {
	if err := n.writes.reads.CatchUp(ctx); err != nil {
		return res, err
	}
	if in, ok := n.writes.cfg.Views.View().Instance(n.node); !ok || !in.IsNode() {
		return n.writes.Rewrite(ctx, build)
	}
	for more := true; more && err == nil; {
		res, err = n.writes.Rewrite(ctx, func(v *registry.View) (record.Op, error) {
			op, err := build(v)
			if err != nil {
				return op, err
			}
			hosted := n.hosted(v)
			denied := n.authorize(hosted)
			if more = len(hosted) > registry.MaxEditDeregister; op.RequestID != "" && (more || denied != nil) {
				// The instances may be newer than a removal that this request repeats.
				recall := recallOf(op)
				if known, err := n.writes.Apply(ctx, recall); err != nil || known.Duplicate {
					more = false
					return recall, err
				}
			}
			if denied != nil {
				return op, denied
			}
			if more {
				op.RequestID, op.Txn.Then = "", nil
			}
			rest, err := n.removal(v, hosted)
			if err != nil {
				return op, err
			}
			t := op.Txn
			t.Compare, t.Then, t.Else = append(t.Compare, rest.Txn.Compare...), append(t.Then, rest.Txn.Then...), append(t.Else, rest.Txn.Else...)
			return op, nil
		})
	}
	if err != nil || res.Duplicate {
		return res, err
	}
	return res, n.removeLate(ctx, res.Revision)
}

// recallOf returns an operation that only finds out whether the request ID of a transaction is known. Its
// comparison never holds, so it changes nothing, and the region does not remember the ID.
func recallOf(op record.Op) record.Op {
	t := *op.Txn
	t.Compare = []record.Compare{{Key: t.Then[0].Key, Target: record.CompareModifyRevision, Operator: record.CompareLess}}
	op.Txn = &t
	return op
}

// removal returns the transaction that removes as many of the instances as fit.
func (n nodeRemoval) removal(v *registry.View, instances []*registry.InstanceView) (record.Op, error) {
	var edit registry.Edit
	for _, in := range instances[:min(len(instances), registry.MaxEditDeregister)] {
		edit.Deregister = append(edit.Deregister, in.Key)
	}
	return registry.EditOp(v, edit, registry.Write{Writer: n.with.Writer, Trace: n.with.Trace})
}

// removeLate removes the instances that were registered while the node's removal was in flight.
func (n nodeRemoval) removeLate(ctx context.Context, revision uint64) error {
	for {
		if err := n.writes.reads.CatchUp(ctx); err != nil {
			return err
		}
		v := n.writes.cfg.Views.View()
		late := slices.Collect(v.NodeInstances(n.node.Service.In(), n.node.Scope, n.node.ID))
		late = slices.DeleteFunc(late, func(in *registry.InstanceView) bool { return in.ModifyRevision > revision })
		if err := n.authorize(late); err != nil || len(late) == 0 {
			return err
		}
		op, err := n.removal(v, late)
		if err == nil {
			_, err = n.writes.Apply(ctx, op)
		}
		if err != nil {
			return err
		}
	}
}
