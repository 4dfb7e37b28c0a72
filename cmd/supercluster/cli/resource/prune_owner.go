package resource

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
)

// candidate is a member of a set that the files no longer contain.
type candidate struct {
	registry.Item
	// stored is the current version. It is nil for an instance, and if there is none.
	stored   *pb.Resource
	revision uint64
	// result is empty as long as nothing prevents the deletion.
	result, reason string
	warnings       []string
	reasons        []*pb.WarningReason
}

func (x *candidate) decide(result, reason string) { x.result, x.reason = result, reason }

const (
	reasonRecreated = "it was deleted and created again outside the set"
	reasonUnknown   = "there is no record that the set wrote it"
)

// identify reads a candidate, and gives it a result unless it is the record that the set wrote.
func (p *pruner) identify(ctx context.Context, x *candidate) error {
	if err := p.load(ctx, x); err != nil {
		return err
	}
	// This follows the read: a run that starts later changes the revision, which fails the deletion.
	state, err := p.r.set.get(ctx, memberOf(x.Ref))
	switch instance := x.Kind == record.KindInstance; {
	case err != nil:
		return err
	case x.stored == nil && !state.GetExists():
		x.result = resultAbsent
	case x.stored == nil && !instance:
		return fault.New(fault.Conflict, "%s was not found in its home, but this region has it", x.Ref).WithHint("run the command again when the regions agree")
	case !state.GetMember():
		x.decide(resultReleased, "another set has taken it over")
	case x.stored.GetCertificate().GetOrigin() != "" || x.stored.GetSecret().GetStatus().GetHomeId() != "":
		x.decide(resultReleased, "it is now a copy from another region")
	case writtenBy(x.stored) == p.r.set.path():
	case !instance:
		return p.identifyByHistory(ctx, x, state)
	case !state.GetConfirmed():
		x.decide(resultKept, reasonUnknown)
	case !state.GetOriginal():
		x.decide(resultReleased, reasonRecreated)
	}
	return nil
}

// identifyByHistory is identify for a resource whose last version is not from the set.
func (p *pruner) identifyByHistory(ctx context.Context, x *candidate, state *pb.GetApplySetResponse) error {
	versions, err := p.history(ctx, x.Ref)
	if err != nil {
		return err
	}
	rollout, err := p.rollout(ctx, x.Ref)
	if err != nil {
		return err
	}
	versions = slices.DeleteFunc(versions, func(v *pb.ResourceVersion) bool { return v.Candidate != nil })
	// Any other write ends a rollout, so its candidate is the newest version.
	for _, v := range append([]*pb.ResourceVersion{{Resource: rollout.GetCandidate()}}, versions...) {
		switch set := writtenBy(v.GetResource()); {
		case v.GetDeleted():
			x.decide(resultReleased, reasonRecreated)
			return nil
		case set == p.r.set.path():
			return nil
		case set != "":
			x.decide(resultReleased, "it was written by set "+set)
			return nil
		}
	}
	switch {
	case x.Kind.Numbered() || !state.GetConfirmed(): // apply leaves an existing tenant or namespace as it is
		x.decide(resultReleased, reasonUnknown)
	case !state.GetOriginal():
		x.decide(resultKept, reasonUnknown)
	}
	return nil
}

// load reads the current version of a candidate, or else the first version of a policy that is rolling out.
func (p *pruner) load(ctx context.Context, x *candidate) (err error) {
	if x.Kind == record.KindInstance {
		service, id, _ := strings.Cut(x.Name, "/")
		x.Message = &pb.Instance{Service: service, Id: id}
		return nil
	}
	if x.stored, err = p.current(ctx, x.Ref); err != nil {
		return err
	}
	rollout, err := p.rollout(ctx, x.Ref)
	if x.stored = cmp.Or(x.stored, rollout.GetCandidate()); x.stored != nil {
		_, x.Message, _, x.revision = Unwrap(x.stored)
	}
	x.revision = cmp.Or(registry.PendingRevision(rollout), x.revision)
	return err
}

// current returns a resource, or nil if there is none.
func (p *pruner) current(ctx context.Context, ref registry.Ref) (*pb.Resource, error) {
	resp, err := p.r.c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Read: readLatest(ref.Kind),
	})
	return resp.GetResource(), unlessNotFound(err)
}

func (p *pruner) history(ctx context.Context, ref registry.Ref) ([]*pb.ResourceVersion, error) {
	versions, _, err := cli.ListAll(ctx, p.r.c.Resources.ListResourceHistory, &pb.ListResourceHistoryRequest{
		Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Read: readLatest(ref.Kind), PageSize: cli.PageSize,
	}, (*pb.ListResourceHistoryResponse).GetVersions)
	return versions, unlessNotFound(err)
}

// rollout returns the last rollout of a policy, or nil if there is none.
func (p *pruner) rollout(ctx context.Context, ref registry.Ref) (*pb.RolloutStatus, error) {
	if !slices.Contains(ir.RouteKinds(), ref.Kind) {
		return nil, nil
	}
	resp, err := p.r.c.Rollouts.ListRollouts(ctx, &pb.ListRolloutsRequest{
		Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Read: readLatest(ref.Kind),
	})
	if len(resp.GetRollouts()) == 0 {
		return nil, unlessNotFound(err)
	}
	return resp.GetRollouts()[0], nil
}

func readLatest(kind record.Kind) *pb.ReadOptions {
	if row := kind.Row(); row.Scope == record.ScopePlaced && row.Class != record.NeverLeaves {
		return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	}
	return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
}

func unlessNotFound(err error) error {
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// warnOfStrays reports the routes and gateways that the set wrote, but that are neither documents nor members. A restore
// leaves those behind whose mark has no region. They are not deleted, because anyone can write such a mark.
func (p *pruner) warnOfStrays(ctx context.Context, obsolete []registry.Ref) error {
	set := p.r.set
	places := []registry.NamespaceKey{registry.NamespaceOf(set.name.GetTenant(), set.name.GetNamespace())}
	for _, ref := range slices.AppendSeq(slices.Clone(obsolete), maps.Keys(p.documents)) {
		if ref.Kind == record.KindNamespace {
			places = append(places, registry.NamespaceOf(ref.Tenant, ref.Name))
		} else if ref.Kind.Row().Scope == record.ScopePlaced {
			places = append(places, ref.NamespaceKey)
		}
	}
	slices.SortFunc(places, registry.NamespaceKey.Compare)
	for _, in := range slices.Compact(places) {
		for _, kind := range []record.Kind{record.KindRoute, record.KindGateway} {
			if !p.r.c.May(ctx, access.VerbList, kind.Name(), in.Tenant, in.Namespace, "") {
				continue
			}
			all, _, err := p.list(ctx, kind, in)
			if err != nil {
				return err
			}
			for _, r := range all {
				_, m, _, _ := Unwrap(r)
				if ref := registry.ItemOf(kind, m).Ref; writtenBy(r) == set.path() && !p.documents[ref] && !slices.Contains(obsolete, ref) {
					set.warn("warning: %s was written by set %s, but is not a member in this region, so it is not pruned; "+
						"if it is obsolete, remove it with `supercluster delete`", p.title(ref), set.path())
				}
			}
		}
	}
	return nil
}
