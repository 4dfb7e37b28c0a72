package consul

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

// importedSerf marks a serfHealth check that no agent maintains. It is stored, so it must not change.
const importedSerf = "Imported from Consul, where the agent was not alive"

// maxReads bounds how often a node is read because its services change.
const maxReads = 8

// node is a node of either side with everything on it. Node is nil if it does not exist.
type node struct {
	Node     *wire.Node
	Services map[string]*wire.Service
	// checks has the checks by service ID, each ordered by ID. Those of the node have the empty ID.
	checks map[string][]*wire.Check
}

// readNode reads the services before and after the checks, because a service without its checks would count as passing.
func (a *API) readNode(ctx context.Context, name string) (_ *node, filtered bool, err error) {
	var before *node
	var checks []*wire.Check
	for range maxReads {
		n := &node{checks: map[string][]*wire.Check{}}
		hidden, err := a.get(ctx, "catalog/node/"+url.PathEscape(name), n)
		if err != nil {
			return nil, false, err
		}
		// Consul also accepts a prefix of an ID as the name.
		if filtered = filtered || hidden; n.Node == nil || !strings.EqualFold(n.Node.Node, name) {
			return &node{}, filtered, nil
		}
		if before != nil && maps.EqualFunc(before.Services, n.Services, func(a, b *wire.Service) bool { return a.CreateIndex == b.CreateIndex }) {
			slices.SortFunc(checks, func(a, b *wire.Check) int { return cmp.Compare(a.CheckID, b.CheckID) })
			for _, c := range checks {
				n.checks[c.ServiceID] = append(n.checks[c.ServiceID], c)
			}
			return n, filtered, nil
		}
		before, checks = n, nil
		if hidden, err = a.get(ctx, "health/node/"+url.PathEscape(name), &checks); err != nil {
			return nil, false, err
		}
		filtered = filtered || hidden
	}
	return nil, false, fault.New(fault.Conflict, "its services in %s kept changing while they were read", a.Name)
}

// dropLiveness removes a passing serfHealth check. Its copy would reserve the name of the node, and claim that
// an agent is alive. A critical one stays, so that the services of a dead host get no traffic.
func (n *node) dropLiveness() {
	if n.Node == nil {
		return
	}
	n.checks[""] = slices.DeleteFunc(n.checks[""], func(c *wire.Check) bool { return c.CheckID == wire.SerfCheck && c.Status != wire.Critical })
	for _, c := range n.checks[""] {
		if c.CheckID == wire.SerfCheck {
			c.Notes, c.Definition = importedSerf, wire.CheckProbe{}
		}
	}
}

// isManaged reports whether a node here belongs to an agent or a server, or stands for native instances.
func (n *node) isManaged() bool {
	return slices.ContainsFunc(n.checks[""], func(c *wire.Check) bool { return c.CheckID == wire.SerfCheck && c.Notes != importedSerf })
}

// version returns a digest of the node or of one of its services, or an empty string if that does not exist.
// It omits the output of checks, which can change with every run, and fields that differ among Consul's versions.
func (n *node) version(serviceID string) string {
	var checks []any
	for _, c := range n.checks[serviceID] {
		if c.CheckID == wire.NodeMaintenance || strings.HasPrefix(c.CheckID, wire.ServiceMaintenancePrefix) {
			checks = append(checks, []any{c.CheckID, c.Notes})
		} else {
			checks = append(checks, []any{c.CheckID, c.Name, c.Notes, c.Status, c.Definition})
		}
	}
	if v := n.Node; v != nil && serviceID == "" {
		return digest(v.ID, v.Address, orNil(v.TaggedAddresses), orNil(v.Meta), v.Locality, checks)
	}
	s := n.Services[serviceID]
	if s == nil {
		return ""
	}
	weights := wire.Weights{Passing: 1, Warning: 1}
	if s.Weights != nil && s.Weights.Passing > 0 {
		weights = *s.Weights
	}
	return digest(s.Kind, strings.ToLower(s.Service), append([]string{}, s.Tags...), s.Address, orNil(s.TaggedAddresses), orNil(s.Meta), s.Port,
		append([]wire.ServicePort{}, s.Ports...), s.SocketPath, weights, s.EnableTagOverride, s.Connect.Native, s.Locality, checks)
}

func orNil[V any](m map[string]V) map[string]V {
	if len(m) == 0 {
		return nil
	}
	return m
}

// operations returns the transaction that makes the node, or one of its services, equal to that of there.
func (n *node) operations(there *node, name, serviceID string) []operation {
	var op operation
	verb := "cas"
	if there.version(serviceID) == "" {
		verb = "delete-cas"
	}
	if serviceID == "" {
		v := *cmp.Or(there.Node, n.Node)
		v.Datacenter, v.Indexes = "", cmp.Or(n.Node, &wire.Node{}).Indexes
		op.Node = map[string]any{"Verb": verb, "Node": v}
	} else {
		s := *cmp.Or(there.Services[serviceID], n.Services[serviceID])
		s.Partition, s.Namespace, s.Proxy, s.Indexes = "", "", wire.Proxy{}, cmp.Or(n.Services[serviceID], &wire.Service{}).Indexes
		op.Service = map[string]any{"Verb": verb, "Node": name, "Service": s}
	}
	ops := []operation{op}
	if verb != "cas" {
		return ops
	}
	for _, c := range n.checks[serviceID] {
		if !slices.ContainsFunc(there.checks[serviceID], func(other *wire.Check) bool { return other.CheckID == c.CheckID }) {
			ops = append(ops, checkOperation("delete", name, *c))
		}
	}
	for _, c := range there.checks[serviceID] {
		ops = append(ops, checkOperation("set", name, *c))
	}
	return ops
}

func checkOperation(verb, node string, c wire.Check) operation {
	c.Node, c.Partition, c.Namespace = node, "", ""
	return operation{Check: map[string]any{"Verb": verb, "Check": c}}
}
