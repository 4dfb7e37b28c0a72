package native

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
)

// Rollouts reports the status of rollouts. Package xds/rollouts implements it.
type Rollouts interface {
	Status(ctx context.Context, r *registry.RolloutView) *pb.RolloutStatus
}

// rolloutService shows and controls rollouts. The rights to one are those to its policy.
type rolloutService struct {
	pb.UnimplementedRolloutServiceServer
	api *API
}

// rolloutKinds lists the kinds of traffic policies, or the one of them that is named. The name of a policy needs a kind.
func rolloutKinds(kind, name string) ([]record.Kind, error) {
	all := ir.RouteKinds()
	if kind == "" && name == "" {
		return all, nil
	}
	if k, err := registry.ResourceKind(kind); err == nil && slices.Contains(all, k) {
		return []record.Kind{k}, nil
	}
	if k, _ := registry.ResourceKind(kind); isInbound(k) {
		return nil, fault.Field("kind", "%q has no rollouts", kind).WithHint("to try a change first, use the action `audit`")
	}
	var names []string
	for _, k := range all {
		names = append(names, k.Name())
	}
	return nil, fault.Field("kind", "%q is not a traffic policy kind", kind).WithHint("use %s", strings.Join(names, ", "))
}

func (x rolloutService) ListRollouts(ctx context.Context, req *pb.ListRolloutsRequest) (*pb.ListRolloutsResponse, error) {
	kinds, err := rolloutKinds(req.GetKind(), req.GetName())
	if err != nil {
		return nil, err
	}
	if err := mayListRollouts(ctx, kinds, req); err != nil {
		return nil, err
	}
	page, err := pageOf(req.GetPageSize(), req.GetPageToken(), "rollouts", req.GetTenant(), req.GetNamespace(), req.GetKind(), req.GetName())
	if err != nil {
		return nil, err
	}
	proxyService{api: x.api}.catchUp(ctx)
	v, header, err := x.api.core.Reads.View(ctx, &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL})
	if err != nil {
		return nil, err
	}
	ns, err := v.Resolve("", req.GetTenant(), req.GetNamespace())
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(slices.Collect(v.Rollouts(ns)), func(r *registry.RolloutView) bool {
		return !slices.Contains(kinds, r.Policy().Kind) || req.GetName() != "" && r.Policy().Name != req.GetName() ||
			req.GetAllowedOnly() && !visibleTo(ctx, access.VerbList, r.Policy().Kind).one(ns.Tenant, ns.Namespace, r.Policy().Name)
	})
	if named := registry.RefTo(kinds[0], ns.Tenant, ns.Namespace, req.GetName()); named.Name != "" && len(all) == 0 && v.WrittenAt(named) == 0 {
		return nil, named.Missing(0)
	}
	elsewhere, err := x.api.core.Forwards.RolloutsElsewhere(ctx, req)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, x.api.peerTimeout())
	defer cancel()
	statuses := map[string]func() *pb.RolloutStatus{} // by position in the list; only one page is evaluated
	for _, r := range all {
		statuses[statusOrder(registry.ProxyRecord{Ref: r.Policy()})] = func() *pb.RolloutStatus { return x.api.cfg.Rollouts.Status(ctx, r) }
	}
	for _, r := range elsewhere {
		statuses[r.GetKind()+"\x00"+r.GetName()] = func() *pb.RolloutStatus { return r }
	}
	resp := &pb.ListRolloutsResponse{Header: header}
	resp.Rollouts, resp.NextPageToken = collect(page, 0, slices.Values(slices.Sorted(maps.Keys(statuses))),
		func(position string) string { return position }, func(position string) *pb.RolloutStatus { return statuses[position]() })
	if req.GetName() != "" && len(resp.GetRollouts()) > 0 {
		resp.Rollouts[0].Candidate, err = registry.CandidateAnswer(v.View, all[0])
	}
	return resp, err
}

func (x rolloutService) ControlRollout(ctx context.Context, req *pb.ControlRolloutRequest) (*pb.ControlRolloutResponse, error) {
	kinds, err := rolloutKinds(req.GetKind(), req.GetName())
	if err != nil {
		return nil, err
	}
	c, ref := core.CallFrom(ctx).Caller, registry.RefTo(kinds[0], req.GetTenant(), req.GetNamespace(), req.GetName())
	if err := c.Decide(core.About(access.VerbPut, ref)); err != nil {
		return nil, err
	}
	if err := x.api.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	with := x.api.core.Writes.Of(ctx, c, req.GetOptions())
	res, err := x.api.core.Writes.Rewrite(ctx, core.Replacing(c, access.VerbPut, func(v *registry.View) (record.Op, error) {
		return registry.ControlRolloutOp(v, ref, req.GetAction(), req.GetExpectRevision(), with)
	}, ref))
	if err != nil {
		return nil, err
	}
	header := core.WriteHeader(res)
	x.api.core.Writes.Stamp(header, ref.Kind)
	return &pb.ControlRolloutResponse{Header: header}, nil
}

// withCandidates adds the policies of some kinds that exist only as candidates to the records of a namespace.
func withCandidates(v *registry.View, in registry.NamespaceKey, kinds []record.Kind, all []registry.ProxyRecord) []registry.ProxyRecord {
	for r := range v.Rollouts(in) {
		if of := r.Policy(); !r.Promoted() && slices.Contains(kinds, of.Kind) && v.WrittenAt(of) == 0 {
			x := registry.ProxyRecord{Ref: of, Message: r.Candidate.Policy}
			at, _ := slices.BinarySearchFunc(all, x, func(a, b registry.ProxyRecord) int { return strings.Compare(statusOrder(a), statusOrder(b)) })
			all = slices.Insert(all, at, x)
		}
	}
	return all
}

// rolloutWarnings says how canaries treat the requests to some targets otherwise than the stable versions say.
func rolloutWarnings(v *registry.View, targets []registry.TargetKey) (all []string) {
	for _, r := range v.RunningRollouts() {
		if !slices.Contains(targets, r.Candidate.Target) {
			continue
		}
		var says []string
		for _, s := range ir.Settings(v.WithCandidates(r), time.Now(), targets) {
			if s.By == r.Candidate {
				says = append(says, s.Field+": "+s.Value)
			}
		}
		all = append(all, fmt.Sprintf("%s is rolling out, and %s; that version sets {%s}", r.Policy(), r.Summary(), strings.Join(says, "; ")))
	}
	return all
}

// mayListRollouts authorizes a list. With allowed_only, one name of one of the kinds is enough.
func mayListRollouts(ctx context.Context, kinds []record.Kind, req *pb.ListRolloutsRequest) error {
	if req.GetAllowedOnly() && req.GetName() == "" {
		if req.GetRead().GetConsistency() == pb.Consistency_CONSISTENCY_HOME {
			return fault.Field("allowed_only", "cannot be combined with the consistency level home")
		}
		for _, kind := range kinds {
			if r := core.On(access.VerbList, kind, req.GetTenant(), req.GetNamespace(), "").ForAnyName(); core.CallFrom(ctx).Principal.Allows(r) {
				return core.CallFrom(ctx).Decide(r)
			}
		}
	}
	return mayListStatus(ctx, kinds, req.GetTenant(), req.GetNamespace(), req.GetName())
}
