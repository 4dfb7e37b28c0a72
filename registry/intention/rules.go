// Package intention turns the intentions and mesh policies of a service into an ordered list of rules.
// Sidecars, gRPC servers and `intention check` all derive their decisions from that list.
//
// Whatever is uncertain fails closed: an allow then matches less, and a deny matches more.
//
// It is pure, and its results are immutable.
package intention

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/registry/workload"
)

// The actions of rules.
const (
	Allow = pb.IntentionAction_INTENTION_ACTION_ALLOW
	Deny  = pb.IntentionAction_INTENTION_ACTION_DENY
	Audit = pb.IntentionAction_INTENTION_ACTION_AUDIT
)

// Policy says which calls a service accepts.
type Policy struct {
	registry.MeshSettings
	// Rules are in order of precedence: the first that matches a call and is not an audit decides.
	Rules []Rule
	// Members are the workloads of the service's tenant, and the gateways that serve its namespace. Any
	// other certificate is denied unless a rule above RankEveryone allows it.
	Members Callers
	// Domains are the prefixes of the SPIFFE IDs of all trust domains.
	Domains []string
	// Vetoes have the intentions of the services that share a port. A deny that decides in one of them precedes Rules.
	Vetoes []Policy
	// Ports has the policies that replace this one on some ports of a sidecar; see ForSidecar.
	Ports map[uint16]Policy
}

// Rank orders sources. The more specific one has the higher rank.
type Rank int

// The ranks. A source with a region has the next higher one.
const (
	RankEveryone  Rank = 0
	rankNamespace Rank = 2
	rankWorkload  Rank = 4
	// rankUnreadable is for a source that cannot be parsed, which could be the most specific.
	rankUnreadable Rank = 6
)

// Rule is an intention whose source has been resolved to SPIFFE IDs.
type Rule struct {
	Intention *pb.Intention
	// Action is Allow, Deny or Audit.
	Action pb.IntentionAction
	Rank   Rank
	Callers
	// Requests is the condition of the HTTP rules; nil matches all requests and connections.
	Requests *Condition
	// Unreadable is set if this version does not understand all of the intention.
	Unreadable bool
}

// For returns the policy of a service.
func For(v *registry.View, trust *workload.Trust, k registry.ServiceKey) Policy {
	r := resolver{view: v, trust: trust, service: k, guests: v.GuestGateways(k.In())}
	p := Policy{MeshSettings: v.MeshSettings(k), Members: r.members(trust.All())}
	for _, d := range trust.All() {
		p.Domains = append(p.Domains, "spiffe://"+d.Name+"/")
	}
	intentions := slices.AppendSeq(make([]*registry.IntentionView, 0, 32), v.IntentionsTo(k))
	p.Rules = slices.Grow(p.Rules, len(intentions)) // rules are large, so they are allocated once
	for _, i := range intentions {
		p.Rules = append(p.Rules, r.rule(i))
		if rule, ok := r.standInRule(i, p.Rules[len(p.Rules)-1]); ok {
			p.Rules = append(p.Rules, rule)
		}
	}
	sortRules(p.Rules)
	return p
}

func (r resolver) rule(i *registry.IntentionView) Rule {
	m := i.Message
	rule := Rule{Intention: m, Action: m.GetAction(), Unreadable: !Readable(m)}
	if rule.Action != Allow && rule.Action != Audit {
		rule.Action = Deny
	}
	source, err := workload.ParseSource("source", m.GetSource())
	switch {
	case rule.Unreadable && rule.Action == Allow:
		return rule
	case err != nil:
		rule.Rank, rule.Everyone = rankUnreadable, true
		return rule
	}
	rule.Rank, rule.Callers = rankOf(source), r.callers(source, i.Origin, rule.Action == Allow)
	if !rule.Unreadable {
		rule.Requests = requests(m.GetHttp(), rule.Action == Allow)
	}
	return rule
}

// Readable reports whether this version understands all of a stored intention.
func Readable(m *pb.Intention) bool {
	if len(m.GetHttp()) > 0 {
		m = proto.CloneOf(m) // normalization changes only these rules
	}
	return policy.NormalizeIntention(m) == nil
}

func rankOf(s workload.Source) Rank {
	rank := RankEveryone
	switch {
	case s.Name.Name != workload.Any:
		rank = rankWorkload
	case s.Namespace != "":
		rank = rankNamespace
	}
	if s.Region != "" {
		rank++
	}
	return rank
}

// ForConnections returns the policy of a TCP port, where requests cannot be read. An allow with HTTP
// rules allows nothing there, and a deny with HTTP rules denies the connection.
func (p Policy) ForConnections() Policy {
	return p.MapRules(func(all []Rule) []Rule {
		rules := make([]Rule, 0, len(all))
		for _, r := range all {
			if r.Requests == nil || r.Action != Allow {
				r.Requests = nil
				rules = append(rules, r)
			}
		}
		return rules
	})
}

// Effective returns the rules that can change a decision or an audit: it leaves out those that match
// nobody, and those that only repeat what would happen without them. The caller must not change the result.
func (p Policy) Effective() []Rule {
	allows, others := make([]*Rule, 0, 32), make([]*Rule, 0, 32)
	var dropped []int // descending
	for n := range slices.Backward(p.Rules) {
		r := &p.Rules[n]
		var matters bool
		switch r.Action {
		case Allow:
			matters = p.DefaultAction != Allow || r.Rank > RankEveryone && !p.Members.Covers(r.Callers) || overlapsAny(r, others)
		default:
			matters = p.DefaultAction == Allow || p.DefaultAction == Audit || overlapsAny(r, allows)
		}
		switch {
		case !matters || r.Nobody():
			dropped = append(dropped, n)
		case r.Action == Allow:
			allows = append(allows, r)
		default:
			others = append(others, r)
		}
	}
	if len(dropped) == 0 {
		return slices.Clip(p.Rules)
	}
	kept, from := slices.Grow([]Rule(nil), len(p.Rules)-len(dropped)), 0
	for _, n := range slices.Backward(dropped) {
		kept, from = append(kept, p.Rules[from:n]...), n+1
	}
	return append(kept, p.Rules[from:]...)
}

func overlapsAny(r *Rule, rules []*Rule) bool {
	return slices.ContainsFunc(rules, func(o *Rule) bool { return r.Overlaps(o.Callers) })
}
