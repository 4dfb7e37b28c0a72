package registry

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/policy"
)

// TrafficPolicy is a message that says how the requests to its target are treated.
type TrafficPolicy interface {
	placedMessage
	GetTarget() *pb.Target
	GetLocked() []string
	GetRollout() *pb.Rollout
}

// TargetKey names what a traffic policy is for. The name is empty for a whole namespace or tenant, and GATEWAY/LISTENER for a listener.
type TargetKey struct {
	NamespaceKey
	Kind pb.TargetKind
	Name string
}

// Target gives the key of something in the namespace that a traffic policy may be for.
func (k NamespaceKey) Target(kind pb.TargetKind, name string) TargetKey {
	return TargetKey{k, kind, name}
}

// ForTenant gives the key of what the policies for a whole tenant are for. They are in its namespace `default`.
func ForTenant(tenant string) TargetKey {
	return NamespaceOf(tenant, DefaultNamespace).Target(pb.TargetKind_TARGET_KIND_TENANT, "")
}

// targetOf gives the key of a policy's target.
func (k NamespaceKey) targetOf(t *pb.Target) TargetKey {
	if t.GetKind() == pb.TargetKind_TARGET_KIND_LISTENER {
		return k.Target(t.GetKind(), t.GetGateway()+"/"+t.GetName())
	}
	return k.Target(t.GetKind(), t.GetName())
}

// String is the target in words, without its namespace: `service web`.
func (k TargetKey) String() string {
	return strings.TrimSpace(policy.TargetKindName(k.Kind) + " " + k.Name)
}

// PolicyView is a traffic policy as the view shows it.
type PolicyView struct {
	Kind   record.Kind
	Target TargetKey
	Policy TrafficPolicy // with tenant, namespace and name; never changed
	// Origin is where it came from, nil when it was written here.
	Origin *record.Origin
	Meta
}

func (p *PolicyView) in(key NamespaceKey) policyView {
	c := *p
	c.Policy = proto.Clone(p.Policy).(TrafficPolicy)
	c.Target.NamespaceKey = key
	setPlace(c.Policy, key, c.Policy.GetName())
	return &c
}

func (p *PolicyView) message() placedMessage { return p.Policy }

func (p *PolicyView) target() TargetKey { return p.Target }

// TrafficPolicies lists the policies of a kind in a namespace by name.
func (v *View) TrafficPolicies(kind record.Kind, tenant, namespace string) iter.Seq[*PolicyView] {
	stable := policies[*PolicyView](v, kind, tenant, namespace)
	if len(v.tried) == 0 {
		return stable
	}
	return slices.Values(v.overlaid(slices.Collect(stable), func(p *PolicyView) bool {
		return p.Kind == kind && p.Target.NamespaceKey == NamespaceKey{tenant, namespace}
	}))
}

// TrafficPolicyFor finds the policy of a kind for a target. Where two regions wrote one each at the same time, that is the first by name.
func (v *View) TrafficPolicyFor(kind record.Kind, target TargetKey) (*PolicyView, bool) {
	if len(v.tried) > 0 {
		return firstPolicy(v.TrafficPoliciesFor(kind, target))
	}
	var first *PolicyView
	v.eachStable(kind, target, func(p *PolicyView) bool { first = p; return false })
	return first, first != nil
}

func firstPolicy(all iter.Seq[*PolicyView]) (*PolicyView, bool) {
	for p := range all {
		return p, true
	}
	return nil, false
}

// TrafficPoliciesFor lists the policies of a kind for a target by name, also those that do not count.
func (v *View) TrafficPoliciesFor(kind record.Kind, target TargetKey) iter.Seq[*PolicyView] {
	return func(yield func(*PolicyView) bool) {
		if len(v.tried) == 0 {
			v.eachStable(kind, target, yield)
			return
		}
		var stable []*PolicyView
		v.eachStable(kind, target, func(p *PolicyView) bool { stable = append(stable, p); return true })
		for _, p := range v.overlaid(stable, func(p *PolicyView) bool { return p.Kind == kind && p.Target == target }) {
			if !yield(p) {
				return
			}
		}
	}
}

// PoliciesInForce lists those of them that count: all limits, mesh and failover policies, and of other kinds the first.
func (v *View) PoliciesInForce(kind record.Kind, target TargetKey) iter.Seq[*PolicyView] {
	return func(yield func(*PolicyView) bool) {
		for p := range v.TrafficPoliciesFor(kind, target) {
			if !yield(p) || !Repeats(kind) && kind != record.KindMesh && kind != record.KindFailover {
				return
			}
		}
	}
}

// Repeats reports whether a target may have several policies of a kind.
func Repeats(kind record.Kind) bool { return kind == record.KindLimit }

// eachStable visits the stored policies of a kind for a target by name.
func (v *View) eachStable(kind record.Kind, target TargetKey, yield func(*PolicyView) bool) {
	s, ok := v.contents(target.Tenant, target.Namespace)
	if !ok || s.targetKinds&kindBit(kind) == 0 {
		return
	}
	prefix := targetIndex(kind, target, "")
	tree.Of(s.targets).Ascend(prefix, func(at string, _ struct{}) bool {
		name, of := strings.CutPrefix(at, prefix)
		if !of {
			return false
		}
		p, ok := tree.Of(s.policies).Get(policyIndex(kind, name))
		return !ok || yield(p.(*PolicyView))
	})
}

// kindBit returns the bit of a kind in contents.targetKinds. Kinds may share one.
func kindBit(kind record.Kind) uint64 { return 1 << (kind % 64) }

// targetIndex orders policies by their kind, target and name.
func targetIndex(kind record.Kind, target TargetKey, name string) string {
	return policyIndex(kind, string(rune(target.Kind))+target.Name+"\x00"+name)
}

// serviceTargets are the targets of policies for what services are sent, the most general first.
var serviceTargets = []pb.TargetKind{
	pb.TargetKind_TARGET_KIND_TENANT, pb.TargetKind_TARGET_KIND_NAMESPACE, pb.TargetKind_TARGET_KIND_GATEWAY, pb.TargetKind_TARGET_KIND_SERVICE,
	pb.TargetKind_TARGET_KIND_ROUTE,
}

// allTargets lists the targets of policies that also configure listeners, from general to specific.
var allTargets = []pb.TargetKind{
	pb.TargetKind_TARGET_KIND_TENANT, pb.TargetKind_TARGET_KIND_NAMESPACE, pb.TargetKind_TARGET_KIND_GATEWAY, pb.TargetKind_TARGET_KIND_LISTENER,
	pb.TargetKind_TARGET_KIND_SERVICE, pb.TargetKind_TARGET_KIND_ROUTE,
}

// trafficKind is the row of a kind of traffic policies. normal checks a message and fills in defaults, and fits
// check it against the view.
func trafficKind[M TrafficPolicy](kind record.Kind, event pb.Kind, words Words, targets []pb.TargetKind, normal func(M) error, fits ...func(*View, M) error) Kind {
	return placedKind[M]{
		kind: kind, event: event, words: words,
		normal: func(m M) error { return cmp.Or(policy.CheckCommon(kind.Name(), m, targets), normal(m)) },
		view: func(r *RecordView[M], in NamespaceKey) policyView {
			return &PolicyView{kind, in.targetOf(r.Message.GetTarget()), r.Message, r.Origin, r.Meta}
		},
		fits: func(v *View, in NamespaceKey, m M) error {
			if m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_TENANT && in.Namespace != DefaultNamespace {
				return fault.Field(kind.Name()+".target", "a policy for the whole tenant must be in namespace %q, not in %q", DefaultNamespace, in.Namespace)
			}
			for _, check := range fits {
				if err := check(v, m); err != nil {
					return err
				}
			}
			return onlyOne(v, kind, in, m)
		},
	}.row()
}

// onlyOne refuses a second policy of a kind for a target.
func onlyOne(v *View, kind record.Kind, in NamespaceKey, m TrafficPolicy) error {
	v = v.WithCandidates(v.RunningRollouts()...) // a candidate holds its place
	if Repeats(kind) {
		return roomForLimit(v, in, m)
	}
	first, taken := v.TrafficPolicyFor(kind, in.targetOf(m.GetTarget()))
	if !taken || first.Policy.GetName() == m.GetName() {
		return nil
	}
	return fault.Field(kind.Name()+".target", "already has the %s policy %q", kind.Name(), first.Policy.GetName()).
		WithReason(fault.Taken, fault.Details{"name": first.Policy.GetName()}).
		WithHint("update that policy, or delete it first: supercluster delete %s %s", kind.Name(), first.Policy.GetName())
}

// TrafficKinds lists the kinds of traffic policies.
func TrafficKinds() []record.Kind {
	return slices.DeleteFunc(record.Kinds(), func(k record.Kind) bool { return !IsTrafficKind(k) })
}

// IsForTenant reports whether a record is a policy for the whole tenant, in its stored version or in
// the candidate of its rollout.
func (v *View) IsForTenant(ref Ref) bool {
	if ref.Namespace != DefaultNamespace || !IsTrafficKind(ref.Kind) {
		return false
	}
	whole := ForTenant(ref.Tenant)
	if p, ok := findPolicy[*PolicyView](v, ref.Kind, ref.Tenant, ref.Namespace, ref.Name); ok && p.Target == whole {
		return true
	}
	r, ok := v.Rollout(ref)
	return ok && r.Candidate.Target == whole
}

// IsTrafficKind reports whether a kind is a kind of traffic policies.
func IsTrafficKind(k record.Kind) bool {
	d := KindOf(k).Document
	if d == nil {
		return false
	}
	_, is := d.New().(TrafficPolicy)
	return is
}

// maxLimits is the maximum number of limit policies per target, because each one adds work to every
// request. Limits for specific tenants of a gateway do not count.
const maxLimits = 8

// roomForLimit rejects a limit whose target already has maxLimits other limits.
func roomForLimit(v *View, in NamespaceKey, m TrafficPolicy) error {
	forAll := func(p TrafficPolicy) bool { return len(p.(*pb.Limit).GetTenants()) == 0 }
	others := 0
	for p := range v.TrafficPoliciesFor(record.KindLimit, in.targetOf(m.GetTarget())) {
		if p.Policy.GetName() != m.GetName() && forAll(p.Policy) {
			others++
		}
	}
	if others >= maxLimits && forAll(m) {
		return fault.Field("limit.target", "already has %d limits, which is the maximum", others).WithHint("add rates to an existing limit, or delete one; list them: supercluster get limit")
	}
	return nil
}

func failoverKind() Kind {
	words := Words{"failover policy", "failover policy", "failover policies", nil}
	return trafficKind(record.KindFailover, pb.Kind_KIND_FAILOVER, words, meshTargets, policy.NormalizeFailover, fitsRegions)
}

// fitsRegions rejects unknown regions, because a mistyped name would leave the callers of a region without a rule.
func fitsRegions(v *View, m *pb.FailoverPolicy) error {
	return policy.CheckFailoverRules(m, func(field, name string) (string, error) {
		if r, ok := v.RegionNamed(name); ok {
			return r.Name, nil
		}
		return "", cmp.Or[error](v.CheckRegionName(name), fault.Field(field, "region %q is not known", name).WithHint("`supercluster region peer ls` lists the other regions"))
	})
}

// FailoverVersion is equal for two views if their failover policies and drains have the same meaning. Caches of plans compare it.
type FailoverVersion struct {
	policies *byte
	regions  *regions
	drains   *pb.DrainState
}

// FailoverVersionOf returns the version of a view.
func FailoverVersionOf(v *View) FailoverVersion {
	if v.failovers == nil && v.drains == nil {
		return FailoverVersion{}
	}
	return FailoverVersion{v.failovers, v.regions, v.drains}
}

// Any reports whether the view may have a failover policy.
func (f FailoverVersion) Any() bool { return f.policies != nil }
