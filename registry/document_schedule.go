package registry

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// ItemHome says where an item is written.
type ItemHome struct {
	// Region is the name of the home; empty for this region.
	Region string
}

// ScheduleItems divides items into writes. Items with one home share a transaction if they fit. In
// every other case a policy is written no later than the items that it may protect.
func ScheduleItems(items []Item, homes []ItemHome) []*pb.ApplyStep {
	var steps []*pb.ApplyStep
	var groups []*itemGroup
	byHome := map[[2]string]*itemGroup{}
	for _, i := range writeOrder(items) {
		if !items[i].Transactional() {
			steps = append(steps, &pb.ApplyStep{Documents: []uint32{uint32(i)}})
			continue
		}
		key := [2]string{homes[i].Region}
		if homes[i].Region != "" {
			key[1] = items[i].Tenant // a forwarded call is about one tenant
		}
		if byHome[key] == nil {
			byHome[key] = &itemGroup{home: homes[i]}
			groups = append(groups, byHome[key])
		}
		byHome[key].items = append(byHome[key].items, i)
	}
	for _, g := range policiesFirst(items, groups) {
		steps = append(steps, g.steps(items)...)
	}
	return steps
}

// writeOrder returns the indexes of items in the order of CompareDocuments.
func writeOrder(items []Item) []int {
	order := make([]int, len(items))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return CompareDocuments(items[a].Kind, items[b].Kind) })
	return order
}

// itemGroup is items with one home, as indexes in write order.
type itemGroup struct {
	home  ItemHome
	items []int
	// protects is set if the group has policies for items of other groups.
	protects bool
}

// policiesFirst orders groups so that policies precede the items of other groups that they protect.
// One group with such policies can go first as a whole. Any others are split.
func policiesFirst(items []Item, groups []*itemGroup) []*itemGroup {
	if len(groups) < 2 {
		return groups
	}
	exposedBy := map[TargetKey][]*itemGroup{}
	for _, g := range groups {
		for _, i := range g.items {
			for _, t := range exposedTargets(items[i]) {
				if !slices.Contains(exposedBy[t], g) {
					exposedBy[t] = append(exposedBy[t], g)
				}
			}
		}
	}
	var split, whole, rest []*itemGroup
	for _, g := range groups {
		protectsOthers := func(i int) bool {
			return slices.ContainsFunc(protectedTargets(items[i]), func(t TargetKey) bool {
				return slices.ContainsFunc(exposedBy[t], func(other *itemGroup) bool { return other != g })
			})
		}
		early := slices.DeleteFunc(slices.Clone(g.items), func(i int) bool { return !protectsOthers(i) })
		switch {
		case len(early) == 0:
			rest = append(rest, g)
		case len(whole) == 0:
			g.protects, whole = true, []*itemGroup{g}
		default:
			split = append(split, &itemGroup{home: g.home, items: early, protects: true})
			rest = append(rest, &itemGroup{home: g.home, items: slices.DeleteFunc(g.items, protectsOthers)})
		}
	}
	return slices.Concat(split, whole, rest)
}

// Two keys that no policy has stand for paths that a document alone does not show.
var (
	// anyGateway: a gateway may serve the routes of any namespace.
	anyGateway = TargetKey{Kind: pb.TargetKind_TARGET_KIND_GATEWAY}
	// anyTarget: the routes that a gateway serves may lead anywhere.
	anyTarget = TargetKey{}
)

// Protects reports whether a policy or an intention may apply to the requests that an item admits.
func Protects(policy, x Item) bool {
	exposed := exposedTargets(x)
	return slices.ContainsFunc(protectedTargets(policy), func(t TargetKey) bool { return slices.Contains(exposed, t) })
}

// protectedTargets returns what a policy protects, in the keys of exposedTargets.
func protectedTargets(x Item) []TargetKey {
	if m, ok := x.Message.(*pb.Intention); ok {
		return []TargetKey{x.Target(pb.TargetKind_TARGET_KIND_SERVICE, m.GetDestination()), anyTarget}
	}
	p, ok := x.Message.(TrafficPolicy)
	if !ok {
		return nil
	}
	t := x.targetOf(p.GetTarget())
	if t.Kind == pb.TargetKind_TARGET_KIND_GATEWAY || t.Kind == pb.TargetKind_TARGET_KIND_LISTENER {
		t = anyGateway
	}
	return []TargetKey{t, anyTarget}
}

// exposedTargets returns the targets to which an item may open a new path for requests.
func exposedTargets(x Item) []TargetKey {
	service := func(namespace, name string) []TargetKey {
		in := x.NamespaceKey
		if namespace != "" {
			in.Namespace = namespace
		}
		return []TargetKey{
			ForTenant(in.Tenant), in.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""),
			in.Target(pb.TargetKind_TARGET_KIND_SERVICE, name),
		}
	}
	switch m := x.Message.(type) {
	case *pb.Gateway:
		return []TargetKey{anyTarget}
	case *pb.Instance:
		return service("", m.GetService())
	case *pb.Route:
		all := append(service("", m.GetService()), anyGateway, x.Target(pb.TargetKind_TARGET_KIND_ROUTE, x.Name))
		for _, b := range m.GetBackends() {
			all = append(all, service(b.GetNamespace(), b.GetService())...)
		}
		for _, to := range m.GetMirrors() {
			all = append(all, service(to.GetNamespace(), to.GetService())...)
		}
		return append(all, service(m.GetMirror().GetNamespace(), m.GetMirror().GetService())...)
	default:
		return nil
	}
}

// steps divides a group into as few transactions as its order allows.
func (g *itemGroup) steps(items []Item) []*pb.ApplyStep {
	var steps []*pb.ApplyStep
	var used txnSize
	for _, i := range g.items {
		if used = used.with(items[i]); len(steps) == 0 || !used.fits() {
			steps = append(steps, &pb.ApplyStep{Transaction: true})
			used = txnSize{}.with(items[i])
		}
		last := steps[len(steps)-1]
		last.Documents = append(last.Documents, uint32(i))
	}
	if len(steps) > 0 {
		steps[len(steps)-1].Await = g.protects && g.home.Region != ""
	}
	return steps
}

// txnSize is an upper bound of the size of a transaction. It depends on the items alone, so a retry
// divides a file in the same way and finds its request ids again.
type txnSize struct{ ops, bytes int }

const (
	// opOverhead covers the key of an operation without its name, and the defaults of a message.
	opOverhead = 192
	// rolloutOverhead covers the author and the message in a rollout record, and its comparisons.
	rolloutOverhead = 5 << 10
	// txnOverhead covers the header of the log entry, the request id and the writer.
	txnOverhead = 32 << 10
)

func (s txnSize) with(x Item) txnSize {
	ops := 1
	switch m := x.Message.(type) {
	case TrafficPolicy:
		ops = 2 // the put also ends a rollout
		if m.GetRollout() != nil {
			s.bytes += rolloutOverhead
			if mayProtect(x.Kind) {
				s.bytes += proto.Size(m) // for a new target, the policy is written with its rollout
			}
		}
	case *pb.Instance:
		ops = registrationOps(len(m.GetChecks())) + presumedChecks(m)
	case *pb.Webhook:
		s.bytes += 1 << 10 // encrypted secrets that are kept, and the comparison that guards them
	case *pb.Secret:
		s.bytes += 32 << 10 // the status that is kept, which is larger only with long messages in most versions
	case *pb.TLSCertificate:
		s.bytes += 2 * proto.Size(m) // the names of the chain, and a stored key that is kept
		if m.GetAcme() != nil {
			s.bytes += 96 << 10 // the chain, the keys and the status that are kept
		}
	}
	return txnSize{s.ops + ops, s.bytes + proto.Size(x.Message) + ops*(opOverhead+2*len(x.Name))}
}

func (s txnSize) fits() bool {
	return s.ops <= record.MaxOps && s.bytes <= record.MaxEntryBytes-txnOverhead
}
