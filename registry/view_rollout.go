package registry

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/upgrade/normalize"
)

// RolloutView is the last rollout of a traffic policy. The record of the policy has the stable version until the candidate is promoted.
type RolloutView struct {
	Record    *pb.RolloutRecord // never changed
	Candidate *PolicyView
	Meta
}

func (r *RolloutView) in(key NamespaceKey) policyView {
	return &RolloutView{r.Record, r.Candidate.in(key).(*PolicyView), r.Meta}
}

func (r *RolloutView) message() placedMessage { return r.Candidate.Policy }

// Policy names the policy.
func (r *RolloutView) Policy() Ref {
	return Ref{r.Candidate.Target.NamespaceKey, r.Candidate.Kind, r.Candidate.Policy.GetName()}
}

// RolloutKey identifies one attempt to roll out one version.
type RolloutKey struct {
	Ref
	ID uint64
}

// Key identifies the rollout.
func (r *RolloutView) Key() RolloutKey { return RolloutKey{r.Policy(), r.Record.GetId()} }

// Plan returns the steps and thresholds.
func (r *RolloutView) Plan() policy.RolloutPlan {
	return policy.PlanOf(r.Candidate.Policy.GetRollout())
}

// Running reports whether the rollout has not ended.
func (r *RolloutView) Running() bool {
	return r.Record.GetState() == pb.RolloutState_ROLLOUT_STATE_RUNNING
}

// Promoted reports whether the candidate became the policy.
func (r *RolloutView) Promoted() bool {
	return r.Record.GetState() == pb.RolloutState_ROLLOUT_STATE_PROMOTED
}

// HasCanary reports whether the proxy with a key gets the candidate.
func (r *RolloutView) HasCanary(proxy uint64) bool {
	_, found := slices.BinarySearch(r.Record.GetCanaries(), proxy)
	return found
}

// Summary says in words which step runs, or why the rollout ended.
func (r *RolloutView) Summary() string {
	switch step := r.Record.GetStep(); {
	case !r.Running():
		return r.Record.GetReason()
	case step == 0:
		return "no proxy has the new version yet"
	default:
		return fmt.Sprintf("step %d of %d sends the new version to %d of %d proxies", step, len(r.Plan().Steps), len(r.Record.GetCanaries()), r.Record.GetProgress().GetProxies())
	}
}

// ProxyKey identifies a proxy in rollouts, on every node and across its restarts. Keys are stored, so the function never changes.
func ProxyKey(in NamespaceKey, id string) uint64 {
	sum := sha256.Sum256([]byte(in.Tenant + "\x00" + in.Namespace + "\x00" + id))
	return binary.BigEndian.Uint64(sum[:])
}

func rolloutName(kind record.Kind, name string) string { return kind.Name() + "/" + name }

// Rollout finds the last rollout of a policy.
func (v *View) Rollout(of Ref) (*RolloutView, bool) {
	return findPolicy[*RolloutView](v, record.KindRollout, of.Tenant, of.Namespace, rolloutName(of.Kind, of.Name))
}

// Rollouts lists those of a namespace, by the kind and name of their policies.
func (v *View) Rollouts(in NamespaceKey) iter.Seq[*RolloutView] {
	return policies[*RolloutView](v, record.KindRollout, in.Tenant, in.Namespace)
}

// OpenRollouts lists the rollouts of all tenants that run, were rolled back or were stopped.
func (v *View) OpenRollouts() iter.Seq[*RolloutView] {
	return func(yield func(*RolloutView) bool) {
		tree.Of(v.openRollouts).Scan(func(_ string, k record.Key) bool {
			in, _ := v.NamespaceNamed(k.Tenant, k.Namespace)
			r, ok := findPolicy[*RolloutView](v, record.KindRollout, in.Tenant, in.Namespace, k.Name)
			return !ok || yield(r)
		})
	}
}

// RunningRollouts lists the rollouts of all tenants whose candidates proxies may have, beside the stable versions. A change of one
// names the target of its policy in Changes.Targets.
func (v *View) RunningRollouts() (all []*RolloutView) {
	if tree.Of(v.openRollouts).Len() == 0 {
		return nil
	}
	for r := range v.OpenRollouts() {
		if r.Running() {
			all = append(all, r)
		}
	}
	return all
}

// WithCandidates returns the view of a proxy that gets the candidates of some rollouts: TrafficPolicies, TrafficPolicyFor and
// TrafficPoliciesFor have these instead of the stable versions. It takes constant time.
func (v *View) WithCandidates(of ...*RolloutView) *View {
	if len(of)+len(v.tried) == 0 {
		return v
	}
	with := *v
	with.tried = of
	return &with
}

// overlaid merges the candidates that match into stable policies, by name.
func (v *View) overlaid(stable []*PolicyView, match func(*PolicyView) bool) []*PolicyView {
	for _, r := range v.tried {
		if !match(r.Candidate) {
			continue
		}
		at, found := slices.BinarySearchFunc(stable, r.Candidate, func(a, b *PolicyView) int { return strings.Compare(a.Policy.GetName(), b.Policy.GetName()) })
		if found {
			stable[at] = r.Candidate
		} else {
			stable = slices.Insert(stable, at, r.Candidate)
		}
	}
	return stable
}

// decodePolicy decodes the stored value of a traffic policy.
func decodePolicy(kind string, value []byte) (TrafficPolicy, bool) {
	all := (&pb.Resource{}).ProtoReflect()
	field := all.Descriptor().Fields().ByTextName(kind)
	if field == nil || field.Message() == nil {
		return nil, false
	}
	p, ok := all.NewField(field).Message().Interface().(TrafficPolicy)
	if !ok || proto.Unmarshal(value, p) != nil {
		return nil, false
	}
	normalize.Message(p)
	return p, true
}

func decodeRollout(r *record.Record, in NamespaceKey) (policyView, bool) {
	m := &pb.RolloutRecord{}
	kind, name, _ := strings.Cut(r.Key.Name, "/")
	if !storable(name) || proto.Unmarshal(r.Value, m) != nil {
		return nil, false
	}
	p, ok := decodePolicy(kind, m.GetCandidate())
	if !ok {
		return nil, false
	}
	setPlace(p, in, name)
	candidate := &PolicyView{Kind: record.KindNamed(kind), Target: in.targetOf(p.GetTarget()), Policy: p, Meta: metaOf(r)}
	return &RolloutView{m, candidate, metaOf(r)}, true
}

func setRollout(s *step, r *record.Record) bool { return takePolicy(s, r, decodeRollout) }

// rollout keeps the index of open rollouts, and notes that canaries get another version for the target.
func (s *step) rollout(k *record.Key, old, now policyView) {
	s.next.openRollouts = tree.Fork(s.next.openRollouts)
	if r, ok := old.(*RolloutView); ok {
		s.changes.target(r.Candidate.Target)
		tree.Of(s.next.openRollouts).Delete(packed(*k))
	}
	if r, ok := now.(*RolloutView); ok && !r.Promoted() {
		s.changes.target(r.Candidate.Target)
		tree.Of(s.next.openRollouts).Set(packed(*k), *k)
	}
}
