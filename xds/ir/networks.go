package ir

import (
	"cmp"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/valid"
)

// allNetworks returns the networks of all addresses.
func allNetworks() []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
}

// NoAddress is the address by which Envoy selects a filter chain for a client that has no IP address.
const NoAddress = "255.255.255.255"

// Networks parses addresses and networks. The result is sorted and has no overlaps.
func Networks(texts []string) []netip.Prefix {
	all := make([]netip.Prefix, len(texts))
	for n, text := range texts {
		all[n] = network(text)
	}
	return disjoint(all)
}

// deny refuses the clients in some networks, even if they are admitted.
func (f *Forwarding) deny(networks []netip.Prefix) {
	if len(networks) > 0 {
		f.Denied = disjoint(slices.Concat(f.Denied, networks))
		f.restrict(allNetworks())
	}
}

// outside returns the networks that are not completely within one of some others, which are sorted and
// do not overlap.
func outside(networks, others []netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(networks), func(p netip.Prefix) bool {
		at, found := slices.BinarySearchFunc(others, p.Addr(), func(o netip.Prefix, a netip.Addr) int { return o.Addr().Compare(a) })
		if !found {
			at--
		}
		return at >= 0 && others[at].Bits() <= p.Bits() && others[at].Contains(p.Addr())
	})
}

// On adds the restrictions of a listener.
func (f Forwarding) On(l *pb.GatewayListener) Forwarding {
	if allowed := l.GetAllowClients(); len(allowed) > 0 {
		f.restrict(Networks(allowed))
	}
	f.deny(Networks(l.GetDenyClients()))
	if valid.IsSocket(l.GetAddress()) && l.GetProxyProtocol() {
		// A PROXY header may state no address. Envoy crashes when it writes such a client into a version 1 header.
		f.deny(Networks([]string{NoAddress}))
	}
	return f
}

// Split divides the admitted clients into those in some networks and the others. The networks of the
// others may contain those of the first, so the most specific one decides.
func (f Forwarding) Split(networks []netip.Prefix) (inside, others Forwarding) {
	inside, others = f, f
	inside.restrict(slices.Clone(networks))
	others.restrict(allNetworks())
	others.Clients = outside(others.Clients, networks)
	return inside, others
}

// Except returns the networks of Clients that are not completely within one of some others, which are sorted
// and do not overlap.
func (f Forwarding) Except(networks []netip.Prefix) []netip.Prefix {
	return outside(f.Clients, networks)
}

// Exact returns the same clients without exceptions: Clients then contains no denied address.
func (f Forwarding) Exact() Forwarding {
	var all []netip.Prefix
	for _, p := range f.Clients {
		all = appendWithout(all, p, f.Denied)
	}
	f.Clients, f.Denied = all, nil
	return f
}

// appendWithout appends the parts of a network that are in none of the denied ones.
func appendWithout(to []netip.Prefix, p netip.Prefix, denied []netip.Prefix) []netip.Prefix {
	denied = slices.DeleteFunc(slices.Clone(denied), func(d netip.Prefix) bool { return !d.Overlaps(p) })
	switch {
	case len(denied) == 0:
		return append(to, p)
	case denied[0].Bits() <= p.Bits():
		return to
	}
	upper := p.Addr().AsSlice()
	upper[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	second, _ := netip.AddrFromSlice(upper)
	to = appendWithout(to, netip.PrefixFrom(p.Addr(), p.Bits()+1), denied)
	return appendWithout(to, netip.PrefixFrom(second, p.Bits()+1), denied)
}

// deniedBy returns the clients whose connections the `deny` rules of a policy refuse. A rule with
// conditions on requests cannot be evaluated. If the policy binds in full, it refuses all of its clients.
func deniedBy(p *pb.Access, full bool) (clients []netip.Prefix) {
	for _, r := range p.GetDeny() {
		switch {
		case ruleNeedsHTTP(r) && !full:
		case len(r.GetClients()) == 0:
			return allNetworks()
		default:
			clients = append(clients, Networks(r.GetClients())...)
		}
	}
	return clients
}

// ForwardedFor is the header in which proxies list the addresses that a request has passed.
const ForwardedFor = "x-forwarded-for"

// ClientHeaderOf returns the header in which the trusted networks of a listener state the client's address, or "".
func ClientHeaderOf(l *pb.GatewayListener) string {
	if len(l.GetTrustedNetworks()) == 0 || l.GetProxyProtocol() {
		return l.GetClientIpHeader()
	}
	return cmp.Or(l.GetClientIpHeader(), ForwardedFor)
}

// TrustedBy returns the distinct lists of networks whose x-forwarded-for the listeners of a gateway read.
func TrustedBy(v *registry.View, gateway registry.TargetKey) (all [][]netip.Prefix) {
	g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: gateway.NamespaceKey, Name: gateway.Name})
	if !ok {
		return nil
	}
	for _, l := range g.Message.GetListeners() {
		if ClientHeaderOf(l) != ForwardedFor {
			continue
		}
		trusted := Networks(l.GetTrustedNetworks())
		if !slices.ContainsFunc(all, func(o []netip.Prefix) bool { return slices.Equal(o, trusted) }) {
			all = append(all, trusted)
		}
	}
	return all
}
