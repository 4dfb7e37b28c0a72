package owned

import (
	"cmp"
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// prune deletes obsolete records. Policies and certificates stay while an outdated route or gateway may rely on them.
func (p *pass) prune(ctx context.Context, obsolete []*item) {
	outdated, awaited := false, map[slot]bool{}
	for _, x := range p.items {
		outdated = outdated || exposes(x.kind) && x.State != Written && p.entries[x.key].isOurs()
		if at, exclusive := slotOf(x); exclusive && !p.cannotPark && !writtenAlone(x) && (x.State == Rejected || x.State == Unreachable) {
			awaited[at] = true
		}
	}
	for _, wave := range waves(obsolete) {
		if outdated && !exposes(wave[0].kind) {
			p.leftover = cmp.Or[error](p.leftover, fault.New(fault.Conflict, "a route or gateway that could not be changed may rely on the %s",
				registry.Ref{Kind: wave[0].kind, Name: wave[0].name}))
			return
		}
		wave = slices.DeleteFunc(wave, func(x *item) bool { // its replacement is not stored yet
			at, _ := slotOf(x)
			return awaited[at]
		})
		for _, o := range p.each(ctx, wave, p.delete) {
			p.leftover = cmp.Or(p.leftover, o.err)
			outdated = outdated || exposes(wave[0].kind) && o.header == nil
			if o.header != nil {
				p.unpause(wave[0].kind)
			}
		}
	}
}

// unpause lets another pass try the rejected documents of a kind, after a record of that kind was deleted.
func (p *pass) unpause(kind record.Kind) {
	for k, f := range p.failures {
		if k.kind == kind && f.State == Rejected {
			delete(p.failures, k)
			p.again = true
		}
	}
}

func (p *pass) delete(ctx context.Context, x *item) outcome {
	revision := p.entries[x.key].revision
	if revision == 0 { // the first version of a policy is rolling out, and its deletion has no condition
		r, err := p.unfinishedRollout(ctx, x.key)
		if err != nil {
			return outcome{err: err}
		}
		if owner, _ := markOf(r.GetCandidate()); owner != p.config.Owner {
			return p.afterRollout(ctx, x)
		}
	}
	var response *pb.DeleteResourceResponse
	err := p.overPending(ctx, x, revision, func(expect uint64) (err error) {
		response, err = p.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{
			Kind: x.kind.Name(), Tenant: p.config.Tenant, Namespace: p.config.Namespace, Name: x.name,
			ExpectRevision: expect, Options: p.options(""),
		})
		return err
	})
	if err != nil {
		return p.explain(ctx, x, revision, err)
	}
	return outcome{entry: &entry{}, header: response.GetHeader()}
}

// afterRollout reads a name again, after the owner's rollout has ended.
func (p *pass) afterRollout(ctx context.Context, x *item) outcome {
	now, err := p.fetch(ctx, x.key)
	if err != nil {
		return outcome{err: err}
	}
	now.rolling = false
	return outcome{entry: now, stale: true}
}
