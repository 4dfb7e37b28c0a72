package intention

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxAttempts bounds how often a write is built again because another one came first.
const maxAttempts = 16

// edit applies the change that build makes to the current intentions of a destination, which is empty if only build finds it.
func (t *Intentions) edit(
	ctx context.Context, r *endpoint.Request, ns registry.NamespaceKey, destination string, build func(*state) (change, error),
) error {
	if err := (rules{r, ns}).admitWrite(destination); err != nil {
		return err
	}
	return core.AfterMove(ctx, func() error {
		remote, err := t.editHere(ctx, r, ns, build)
		if err != nil || remote == nil {
			return err
		}
		return t.forward(ctx, remote)
	})
}

// editHere is edit for records whose home is this region, or a group that this server hosts. For others, it returns the plan.
func (t *Intentions) editHere(ctx context.Context, r *endpoint.Request, ns registry.NamespaceKey, build func(*state) (change, error)) (*plan, error) {
	select {
	case t.writing <- struct{}{}:
		defer func() { <-t.writing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	for range maxAttempts {
		group, err := t.catchUp(ctx, ns)
		if err != nil {
			return nil, err
		}
		v, s, _ := t.current(ns)
		if _, err := v.Resolve("", ns.Tenant, ns.Namespace); err != nil {
			return nil, err
		}
		c, err := build(s)
		if err != nil || len(c.put)+len(c.remove) == 0 {
			return nil, err
		}
		p, err := s.plan(c)
		if err != nil {
			return nil, err
		}
		if err := (rules{r, ns}).allowChange(v, s, c, p); err != nil {
			return nil, err
		}
		p.group = group
		if here, err := t.admitPlan(r.Caller, v, p); err != nil || !here {
			return p, err
		}
		p.touchSibling(s, c, r.Caller)
		if done, err := t.commit(ctx, r.Caller, v, p); done || err != nil {
			return nil, err
		}
	}
	return nil, fault.New(fault.Busy, "other requests keep changing the intentions of this namespace").WithHint("retry")
}

// admitPlan authorizes a plan, and reports whether this region is the home of its records.
func (t *Intentions) admitPlan(c *core.Caller, v *registry.View, p *plan) (here bool, err error) {
	if err := p.authorize(c, v); err != nil {
		return false, err
	}
	if err := p.checkDefault(v); err != nil {
		return false, err
	}
	all := slices.Clone(p.puts)
	for _, r := range p.deletes {
		all = append(all, registry.Item{Ref: r.Ref})
	}
	var first [16]byte
	for n, x := range all {
		home, err := t.cfg.Core.Forwards.HomeOfItem(x)
		_, inGroup := v.Group(home.Region)
		home.Here = home.Here || inGroup && p.group != nil
		if !inGroup {
			p.group = nil // the namespace is moving
		}
		switch {
		case err != nil:
			return false, err
		case n > 0 && home.Region != first:
			return false, unsupported("its records have different home regions; change them with `supercluster apply`")
		case p.conditional && !home.Here && inGroup:
			return false, unsupported("?cas needs a replica of the group; send the request to a server of one of its members")
		case p.conditional && !home.Here:
			return false, unsupported("?cas compares the indexes of one region; send the request to the home, region %q", home.Name)
		}
		first, here = home.Region, home.Here
	}
	return here, nil
}

// commit applies a plan in one transaction, unless the intentions have changed since the view.
func (t *Intentions) commit(ctx context.Context, c *core.Caller, v *registry.View, p *plan) (done bool, err error) {
	writes := t.cfg.Core.Writes
	if p.group != nil {
		writes, v = p.group.core.Writes, p.group.view
	}
	op, err := p.operation(v, writes.Of(ctx, c, nil))
	if err != nil {
		return false, err
	}
	res, err := writes.Apply(ctx, op)
	if err != nil || !res.Txn.Succeeded {
		return false, err
	}
	if p.group != nil {
		ctx, cancel := context.WithTimeout(ctx, core.SettleTimeout)
		defer cancel()
		_ = t.awaitCopy(ctx, p.group, res.Revision) // the write is durable already
	} else {
		writes.Settle(ctx, op, res)
	}
	return true, nil
}

func (p *plan) operation(v *registry.View, with registry.Write) (op record.Op, err error) {
	if op, _, err = registry.PutItemsOp(v, p.puts, true, with); err != nil {
		return op, err
	}
	for _, r := range p.deletes {
		switch one, err := registry.DeleteResourceOp(v, r.Ref, 0, with); {
		case err != nil:
			return op, err
		case op.Txn == nil:
			op = one
		default:
			op.Txn.Then = append(op.Txn.Then, one.Txn.Then...)
		}
	}
	for _, r := range slices.Concat(p.replaced, p.deletes) { // the ranges below do not notice a deletion
		key, err := registry.ResourceKey(v, r.Ref)
		if err != nil {
			return op, err
		}
		if p.group != nil {
			r.revision = r.homeRevision()
		}
		op.Txn.Compare = append(op.Txn.Compare, record.Compare{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: r.revision})
	}
	for _, kind := range [...]record.Kind{record.KindIntention, record.KindMesh} {
		all, err := registry.ResourceRange(v, registry.RefTo(kind, p.ns.Tenant, p.ns.Namespace, ""))
		if err != nil {
			return op, err
		}
		op.Txn.Compare = append(op.Txn.Compare, record.Compare{
			Key:    record.Key{Shard: all.Shard, Tenant: all.Tenant, Namespace: all.Namespace, Kind: kind, Scope: all.Scope, Name: all.From},
			Ranged: true, To: all.To, Target: record.CompareModifyRevision, Operator: record.CompareLess, Number: v.At().Data + 1,
		})
	}
	return op, nil
}

// forward has the home apply a plan. No call both writes and deletes, so allows are deleted first and
// denies last.
func (t *Intentions) forward(ctx context.Context, p *plan) error {
	if _, _, err := registry.PutItemsOp(t.cfg.Views.View(), p.puts, true, registry.Write{}); err != nil { // before anything is deleted
		return err
	}
	remove := func(allows bool) error {
		for _, r := range p.deletes {
			if r.allows != allows {
				continue
			}
			if err := t.call(ctx, pb.ResourceService_DeleteResource_FullMethodName, &pb.DeleteResourceRequest{
				Kind: r.Kind.Name(), Tenant: r.Tenant, Namespace: r.Namespace, Name: r.Name, ExpectRevision: r.homeRevision(),
			}); err != nil {
				return err
			}
		}
		return nil
	}
	if err := remove(true); err != nil {
		return err
	}
	if err := t.forwardPuts(ctx, p); err != nil {
		return err
	}
	return remove(false)
}

func (r stored) homeRevision() uint64 {
	if r.origin == nil {
		return 0
	}
	return r.origin.HomeRevision
}

func (t *Intentions) forwardPuts(ctx context.Context, p *plan) error {
	switch len(p.puts) {
	case 0:
		return nil
	case 1:
		req := &pb.PutResourceRequest{Resource: p.puts[0].Resource(), CreateOnly: len(p.replaced) == 0}
		if !req.GetCreateOnly() {
			req.ExpectRevision = p.replaced[0].homeRevision()
		}
		return t.call(ctx, pb.ResourceService_PutResource_FullMethodName, req)
	}
	req := &pb.ApplyResourcesRequest{}
	for _, x := range p.puts {
		req.Documents = append(req.Documents, x.Document())
	}
	return t.call(ctx, pb.ResourceService_ApplyResources_FullMethodName, req)
}

// call makes a native write in the home of its records, and waits briefly for this region's copy to show it.
func (t *Intentions) call(ctx context.Context, method string, req proto.Message) error {
	forwards, call := t.cfg.Core.Forwards, *core.CallFrom(ctx)
	call.Method, call.Request = method, req
	away, err := forwards.Elsewhere(ctx, call)
	if away != nil {
		err = away
	} else if err == nil {
		return fault.New(fault.NotHome, "the home of these intentions is another region").WithHint("send the request to that region")
	}
	resp, err := forwards.Redirect(ctx, call, nil, err)
	if err != nil {
		return err
	}
	if written, ok := resp.(interface{ GetHeader() *pb.WriteHeader }); ok {
		ctx, cancel := context.WithTimeout(ctx, core.SettleTimeout)
		defer cancel()
		_, _, _ = t.cfg.Core.Reads.View(ctx, &pb.ReadOptions{Session: written.GetHeader().GetSessionToken()}, record.ClassConfig) // the write is durable already
	}
	return nil
}
