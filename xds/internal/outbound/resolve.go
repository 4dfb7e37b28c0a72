package outbound

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// pending are the IP addresses whose claims changed, and the clusters whose ports did.
type pending struct {
	all       bool
	addresses map[netip.Addr]bool
	clusters  map[string]bool
}

func (p *pending) has(a netip.AddrPort) bool { return p.all || p.addresses[a.Addr()] }

func (p *pending) addAddress(a netip.Addr) {
	if p.addresses == nil {
		p.addresses = map[netip.Addr]bool{}
	}
	p.addresses[a] = true
}

func (p *pending) addPort(changed *port) {
	if changed == nil || p.all {
		return
	}
	if p.clusters == nil {
		p.clusters = map[string]bool{}
	}
	p.clusters[changed.cluster.Name] = true
	p.addDifference(changed.virtual, nil)
	p.addDifference(changed.instances, nil)
}

// addDifference adds the addresses of two lists, apart from their common beginning and end.
func (p *pending) addDifference(a, b []claim) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	for _, claims := range [][]claim{a, b} {
		for _, c := range claims {
			p.addAddress(c.addr.Addr())
		}
	}
}

// resolve gives each pending address to one of its claims. It returns the hosts and clusters that this adds, changes or removes.
func (t *Table) resolve() (hosts, clusters []string) {
	next := map[target][]netip.AddrPort{}
	for to, addresses := range t.addresses {
		if t.pending.clusters[to.cluster] || slices.ContainsFunc(addresses, t.pending.has) {
			next[to] = slices.DeleteFunc(slices.Clone(addresses), t.pending.has)
		}
	}
	for addr, to := range t.winners() {
		if _, ok := next[to]; !ok {
			next[to] = slices.Clone(t.addresses[to])
		}
		next[to] = append(next[to], addr)
	}
	t.stale, t.pending, t.moved = false, pending{}, nil
	for to, addresses := range next {
		slices.SortFunc(addresses, netip.AddrPort.Compare)
		before, exists := t.addresses[to], len(addresses) > 0
		t.addresses[to] = addresses
		if !exists {
			delete(t.addresses, to)
		}
		t.moved = appendMissing(appendMissing(t.moved, to, before, addresses), to, addresses, before)
		if to.way == refused {
			continue
		}
		name, parsed := t.clusterName(to), exists && t.ports[to.cluster].parses(to)
		if host := hostPrefix + name; include(t.hosts, host, to, parsed) || parsed && !slices.Equal(before, addresses) {
			hosts = append(hosts, host)
		}
		if include(t.clusters, name, to, exists && to.way == mutual || parsed && to.way == plaintext) {
			clusters = append(clusters, name)
		}
	}
	return hosts, clusters
}

// appendMissing appends the addresses that a sorted list lacks.
func appendMissing(all []claim, to target, addresses, sorted []netip.AddrPort) []claim {
	for _, a := range addresses {
		if _, found := slices.BinarySearchFunc(sorted, a, netip.AddrPort.Compare); !found {
			all = append(all, claim{target: to, addr: a})
		}
	}
	return all
}

// include adds or removes a resource, and reports whether that changed the set.
func include(set map[string]target, name string, to target, wanted bool) bool {
	_, had := set[name]
	if wanted {
		set[name] = to
	} else {
		delete(set, name)
	}
	return had != wanted
}

// winners returns the targets of the pending addresses.
func (t *Table) winners() map[netip.AddrPort]target {
	winners := map[netip.AddrPort]target{}
	for _, p := range t.ports {
		for _, c := range p.virtual {
			if t.pending.has(c.addr) {
				winners[c.addr] = c.target
			}
		}
	}
	for addr, claims := range t.contenders() {
		if _, virtual := winners[netip.AddrPortFrom(addr.Addr(), 0)]; !virtual {
			winners[addr] = t.choose(claims).target
		}
	}
	for _, c := range t.frontends {
		if t.pending.has(c.addr) {
			winners[c.addr] = c.target
		}
	}
	return winners
}

// contenders returns the claims of instances for the pending addresses, and updates t.remote.
func (t *Table) contenders() map[netip.AddrPort][]claim {
	all := map[netip.AddrPort][]claim{}
	maps.DeleteFunc(t.remote, func(a netip.Addr, _ bool) bool { return t.pending.has(netip.AddrPortFrom(a, 0)) })
	for _, p := range t.ports {
		for _, c := range p.instances {
			if !t.pending.has(c.addr) {
				continue
			}
			if c.remote {
				t.remote[c.addr.Addr()] = true
			}
			if !c.remote || t.locals.count[c.addr.Addr()] == 0 {
				all[c.addr] = append(all[c.addr], c)
			}
		}
	}
	return all
}

// choose selects one of the instances that have the same address. The address belongs to the caller's namespace,
// or else to the one that registered it first. That of a draining instance may have been reused.
func (t *Table) choose(claims []claim) claim {
	if len(claims) == 1 {
		return claims[0]
	}
	namespace := func(c claim) string { return t.ports[c.cluster].cluster.Service.Namespace }
	owner := namespace(slices.MinFunc(claims, func(a, b claim) int {
		return cmp.Or(
			prefer(!a.draining, !b.draining),
			prefer(namespace(a) == t.namespace, namespace(b) == t.namespace),
			cmp.Compare(a.created, b.created),
			a.compare(b.target))
	}))
	return slices.MinFunc(slices.DeleteFunc(claims, func(c claim) bool { return namespace(c) != owner }), t.compare)
}

// compare orders the instances of a namespace, so that a second registration does not remove the protection of the first.
func (t *Table) compare(a, b claim) int {
	p, q := t.ports[a.cluster], t.ports[b.cluster]
	return cmp.Or(
		prefer(!a.draining, !b.draining),
		cmp.Compare(a.way, b.way),
		prefer(p.forwarding.Restricted, q.forwarding.Restricted),
		prefer(p.instanceHTTP, q.instanceHTTP),
		prefer(!a.borrowed, !b.borrowed),
		a.compare(b.target))
}

func (a target) compare(b target) int {
	return cmp.Or(cmp.Compare(a.cluster, b.cluster), cmp.Compare(a.way, b.way), cmp.Compare(a.sidecar, b.sidecar))
}

// prefer orders true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
