package intention

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/workload"
)

// OtherPortsMetadata lists, with commas, the port numbers that a pod has in a service only because other Services lead to them.
const OtherPortsMetadata = "supercluster.io/other-ports"

// OtherTCPPorts returns the TCP ports of an instance that are in its [OtherPortsMetadata], in order.
func OtherTCPPorts(s *registry.ServiceView, i *registry.InstanceView) []uint16 {
	marked := i.Instance.GetMetadata()[OtherPortsMetadata]
	if marked == "" {
		return nil
	}
	return slices.DeleteFunc(registry.PortNumbers(s, i), func(number uint16) bool {
		return !slices.Contains(strings.Split(marked, ","), strconv.Itoa(int(number))) || !isTCP(s, i, number)
	})
}

// ForSidecar returns the policy of a sidecar that runs as a service, and also serves instances of other services.
// own is the result of For for the service that it runs as, which applies to every port. If the pod has left
// that service, it applies only to the ports that no other service has. If it has only borrowed the name of that service,
// it does not apply to the ports that only other services have. Its HTTP rules never apply to such a TCP port of a pod.
func ForSidecar(v *registry.View, trust *workload.Trust, own Policy, others []*registry.InstanceView) Policy {
	sharing, bases := map[uint16][]Policy{}, map[uint16]Policy{}
	left := !slices.ContainsFunc(others, func(i *registry.InstanceView) bool {
		return i.Instance.GetMetadata()[registry.DeselectedMetadata] != registry.IdentityOf(i.Instance)
	})
	for _, i := range others {
		s, ok := v.Service(i.Key.Service)
		if !ok {
			continue
		}
		p, marks := For(v, trust, s.Key), i.Instance.GetMetadata()
		standIn := marks[StandInMetadata] == registry.IdentityOf(i.Instance)
		for _, number := range registry.PortNumbers(s, i) {
			switch {
			case left || standIn && own.isSpecific() && lenderLacks(v, i, number):
				base := own
				base.Rules, base.MeshSettings = nil, p.MeshSettings // p has the rules and settings of the namespace too
				bases[number] = base
			case slices.ContainsFunc(own.Rules, readsRequests) && marks[registry.ControllerMetadata] != "" &&
				isTCP(s, i, number) && lenderLacks(v, i, number):
				base := own
				base.Rules = slices.DeleteFunc(slices.Clone(own.Rules), readsRequests)
				bases[number] = base
			case !p.isSpecific():
				continue
			}
			sharing[number] = append(sharing[number], p)
		}
	}
	ports := make(map[uint16]Policy, len(sharing))
	for _, number := range slices.Sorted(maps.Keys(sharing)) {
		base, ok := bases[number]
		if !ok {
			base = own
		}
		ports[number] = base.sharedWith(sharing[number])
	}
	if len(ports) > 0 {
		own.Ports = ports
	}
	return own
}

// isSpecific reports whether the policy can differ from that of another service in its namespace.
func (p Policy) isSpecific() bool {
	return len(p.Rules) > 0 || forService(p.ModeFrom) || forService(p.DefaultFrom)
}

func readsRequests(r Rule) bool { return r.Requests != nil }

// isTCP reports whether all ports of an instance that have a number are TCP.
func isTCP(s *registry.ServiceView, i *registry.InstanceView, number uint16) bool {
	return !slices.ContainsFunc(append([]string{""}, s.Ports()...), func(name string) bool {
		n, _ := s.Port(i, name)
		protocol, _ := s.Protocol(name)
		return n == number && protocol != pb.Protocol_PROTOCOL_TCP
	})
}

// lenderLacks reports whether an instance has a port that it lacks in the service that it runs as.
func lenderLacks(v *registry.View, i *registry.InstanceView, number uint16) bool {
	lender, ok := v.Service(i.Key.Service.In().Service(registry.IdentityOf(i.Instance)))
	if !ok {
		return false
	}
	own, ok := lender.InstanceIn(i.Key.Scope, i.Key.ID)
	return ok && !slices.Contains(registry.PortNumbers(lender, own), number)
}

// OnPort returns the policy of a port of the application.
func (p Policy) OnPort(number uint16) Policy {
	if shared, ok := p.Ports[number]; ok {
		return shared
	}
	p.Ports = nil
	return p
}

// sharedWith returns the policy of a port that other services have too. A call is denied if the intentions of any
// of them deny it. Otherwise an allow of any of them precedes the default.
func (p Policy) sharedWith(others []Policy) Policy {
	all := append([]Policy{p}, others...)
	for _, o := range others {
		if forService(o.ModeFrom) && (!forService(p.ModeFrom) || o.Strict && !p.Strict) {
			p.Strict, p.ModeFrom = o.Strict, o.ModeFrom
		}
		if forService(o.DefaultFrom) && (!forService(p.DefaultFrom) || precedence(o.DefaultAction) < precedence(p.DefaultAction)) {
			p.DefaultAction, p.DefaultFrom = o.DefaultAction, o.DefaultFrom
		}
	}
	all = slices.DeleteFunc(all, func(o Policy) bool { return len(o.Rules) == 0 })
	if len(all) == 1 {
		p.Rules = all[0].Rules
		return p
	}
	p.Rules = nil
	for _, o := range all {
		p.Rules = append(p.Rules, without(o.Rules, Deny)...)
		if slices.ContainsFunc(o.Rules, func(r Rule) bool { return r.Action == Deny }) {
			veto := Policy{Rules: without(o.Rules, Audit), Members: p.Members}
			veto.DefaultAction = Allow
			p.Vetoes = append(p.Vetoes, veto)
		}
	}
	sortRules(p.Rules)
	return p
}

func without(rules []Rule, action pb.IntentionAction) []Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.Action == action })
}

// forService reports whether a mesh policy targets a single service. It may be nil.
func forService(m *pb.MeshPolicy) bool {
	return m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_SERVICE
}

// precedence is lower for the action that wins a tie.
func precedence(action pb.IntentionAction) int {
	return slices.Index([]pb.IntentionAction{Deny, Audit, Allow}, action)
}

func sortRules(rules []Rule) {
	slices.SortStableFunc(rules, func(a, b Rule) int {
		return cmp.Or(cmp.Compare(b.Rank, a.Rank), cmp.Compare(precedence(a.Action), precedence(b.Action)))
	})
}

// MapRules returns the policy with each of its lists of rules replaced. change must not modify its argument.
func (p Policy) MapRules(change func([]Rule) []Rule) Policy {
	vetoes, ports := p.Vetoes, p.Ports
	p.Rules, p.Vetoes, p.Ports = change(p.Rules), nil, nil
	for _, veto := range vetoes {
		p.Vetoes = append(p.Vetoes, veto.MapRules(change))
	}
	if len(ports) > 0 {
		p.Ports = make(map[uint16]Policy, len(ports))
	}
	for _, number := range slices.Sorted(maps.Keys(ports)) {
		p.Ports[number] = ports[number].MapRules(change)
	}
	return p
}

// veto returns the deny by which one of the services of a shared port rejects a request, or nil.
func (p Policy) veto(caller string, q Subjects) *Rule {
	for _, veto := range p.Vetoes {
		at := slices.IndexFunc(veto.Rules, func(r Rule) bool { return r.Has(caller) && (r.Requests == nil || r.Requests.holds(q)) })
		if at >= 0 && veto.Rules[at].Action == Deny {
			return &veto.Rules[at]
		}
	}
	return nil
}
