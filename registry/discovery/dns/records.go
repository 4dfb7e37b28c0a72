package dns

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnsutil"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discovery"
)

// resolve returns the endpoints of a question, sorted by ID.
func (r *resolver) resolve(ctx context.Context, q question) result {
	res := result{question: q}
	found, err := r.lookup(ctx, dnsutil.Fqdn(q.name), q.kind)
	if res.ttl = found.ttl; err == nil && q.kind == dns.TypeSRV {
		err = r.addTargets(ctx, &res, found)
	}
	if err != nil {
		return result{question: q, err: err}
	}
	for _, addr := range addresses(found.records) {
		res.endpoints = append(res.endpoints, q.endpoint(addr, q.port))
	}
	slices.SortFunc(res.endpoints, func(a, b discovery.Endpoint) int {
		return cmp.Or(strings.Compare(a.ID, b.ID), cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.Weight, a.Weight))
	})
	res.endpoints = slices.CompactFunc(res.endpoints, func(a, b discovery.Endpoint) bool { return a.ID == b.ID })
	rankPriorities(res.endpoints)
	return res
}

func (q question) endpoint(addr netip.Addr, port uint32) discovery.Endpoint {
	id := fmt.Sprintf("%s-%d", strings.TrimLeft(strings.ReplaceAll(addr.String(), ":", "-"), "-"), port)
	return discovery.Endpoint{Service: q.service, ID: id, Object: q.object(), Address: addr.String(), Port: port, Health: pb.Health_HEALTH_PASSING}
}

func addresses(records []dns.RR) (all []netip.Addr) {
	for _, rr := range records {
		var addr netip.Addr
		switch rr := rr.(type) {
		case *dns.A:
			addr = rr.Addr
		case *dns.AAAA:
			addr = rr.Addr
		}
		if addr.IsValid() {
			all = append(all, addr.Unmap())
		}
	}
	return all
}

// addTargets adds the addresses of the targets of SRV records. They are resolved here, because the
// resolvers of a proxy may not know them.
func (r *resolver) addTargets(ctx context.Context, res *result, found answer) error {
	var services []*dns.SRV
	weighted := map[uint16]bool{}
	for _, rr := range found.records {
		if srv, ok := rr.(*dns.SRV); ok && srv.Target != "." { // "." means that the service is not offered
			services = append(services, srv)
			weighted[srv.Priority] = weighted[srv.Priority] || srv.Weight > 0
		}
	}
	var skipped []string
	targets := map[string][]netip.Addr{}
	for _, srv := range services {
		target := dnsutil.Canonical(srv.Target)
		addrs, resolved := targets[target]
		if !resolved {
			var err error
			if addrs, err = r.target(ctx, res, target, found.extra); err != nil {
				return fmt.Errorf("target %s: %w", target, err)
			}
			if targets[target] = addrs; len(addrs) == 0 {
				skipped = append(skipped, target)
			}
		}
		for _, addr := range addrs {
			e := res.endpoint(addr, uint32(srv.Port))
			if e.Priority = uint32(srv.Priority); weighted[srv.Priority] {
				e.Weight = uint32(max(1, int(srv.Weight)/len(addrs))) // the addresses share their target's weight
			}
			res.endpoints = append(res.endpoints, e)
		}
	}
	if slices.Sort(skipped); len(skipped) > 0 {
		res.problem = "targets without an address: " + strings.Join(skipped, ", ")
	}
	return nil
}

// target returns the addresses of a target. It asks only if the SRV response did not include them.
func (r *resolver) target(ctx context.Context, res *result, name string, extra map[string][]dns.RR) ([]netip.Addr, error) {
	records := extra[name]
	if len(records) == 0 {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
			found, err := r.lookup(ctx, name, kind)
			if err != nil {
				return nil, err
			}
			records = append(records, found.records...)
		}
	}
	for _, rr := range records {
		res.ttl = min(res.ttl, time.Duration(rr.Header().TTL)*time.Second)
	}
	return addresses(records), nil
}

// rankPriorities replaces the priorities of SRV records with 0, 1, 2 and so on.
func rankPriorities(endpoints []discovery.Endpoint) {
	levels := make([]uint32, len(endpoints))
	for i := range endpoints {
		levels[i] = endpoints[i].Priority
	}
	slices.Sort(levels)
	levels = slices.Compact(levels)
	for i := range endpoints {
		rank, _ := slices.BinarySearch(levels, endpoints[i].Priority)
		endpoints[i].Priority = uint32(rank)
	}
}
