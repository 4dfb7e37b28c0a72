package dns

import (
	"cmp"
	"net/netip"

	"supercluster/registry"
)

// maxNameServers is the number of NS records that Consul returns at most.
const maxNameServers = 3

// resolveShared answers a query in a domain that has both kinds of names. A native name that exists has precedence.
func (r *responder) resolveShared(s *scratch, v *registry.View, z zone) rcode {
	start := s.reply
	code := r.resolveNative(s, v, z)
	switch {
	case code == rcodeName:
		s.reply.reset(start)
		return r.resolveConsul(s, v, z)
	case s.query.kind == typeANY:
		s.reply.reset(start)
		s.reply.unset(flagAuthority)
		return rcodeRefused
	}
	return code
}

// resolveConsul answers a query for one of Consul's names.
func (r *responder) resolveConsul(s *scratch, v *registry.View, z zone) rcode {
	q := &s.query
	if r.catalog.Load() == nil {
		s.reply.unset(flagAuthority)
		return rcodeServer
	}
	if z.names == consulNames && (q.kind == typeSOA || q.kind == typeNS) {
		return r.addAuthority(s, v, z)
	}
	set, n := r.consulSet(s, v, z, q)
	if set != nil {
		return r.writeSet(s, v, z, set)
	}
	return r.resolveOther(s, v, z, subject{kind: n.kind, addr: n.addr, namespace: n.namespace, region: n.region})
}

// consulSet returns the records of a name in the catalog. For other names it returns nil, and what they identify.
func (r *responder) consulSet(s *scratch, v *registry.View, z zone, q *query) (*rrset, consulName) {
	key, cacheable := r.keyOf(s, q), s.client.Principal == nil
	if cacheable {
		if set, ok := r.consulCache.get(v, s.reach, key); ok {
			return set, consulName{}
		}
	}
	n := parseConsulName(q, q.depth-z.depth)
	l, ok := r.lookupOf(s, v, n)
	switch {
	case !ok:
		return nil, consulName{}
	case n.kind != subjectService:
		return nil, n
	}
	res := (*r.catalog.Load()).Lookup(v, l)
	set := r.consulBuilder(s, z, &res).build(l.Kind, q)
	set.reach, set.current, set.personal = s.reach, res.Current, res.Personal
	set.label, set.region = cmp.Or(n.region, v.Region()), l.Region
	if cacheable && res.Current != nil && !res.Personal {
		r.consulCache.put(key, set)
	}
	return set, n
}

// lookupOf returns the lookup for a name. It returns false if the name's region or tenant is not served.
func (r *responder) lookupOf(s *scratch, v *registry.View, n consulName) (*Lookup, bool) {
	region, ok := v.RegionNamed(cmp.Or(n.region, v.Region()))
	l := &Lookup{Kind: n.lookup, Namespace: r.home(s), Region: region, Name: n.name, Tag: n.tag, Addr: n.addr, Client: s.client, Reach: s.reach}
	l.Namespace.Namespace = cmp.Or(n.namespace, l.Namespace.Namespace)
	if s.query.subnet.IsValid() {
		l.Client.Addr = s.query.subnet.Addr()
	}
	return l, ok && (n.tenant == "" || n.tenant == l.Namespace.Tenant)
}

func (r *responder) consulBuilder(s *scratch, z zone, res *Result) consulBuilder {
	b := consulBuilder{builder: r.build, Result: res, zone: z.wire, homeNamespace: r.home(s).Namespace}
	if res.TTL != nil {
		b.ttl = uint32(min(res.TTL.Seconds(), maxRecordTTL))
	}
	return b
}

// addAuthority answers SOA and NS queries. Like Consul, it returns the records of the domain for every name below it.
func (r *responder) addAuthority(s *scratch, v *registry.View, z zone) rcode {
	at := z.offset(&s.query)
	section := sectionAnswer
	if s.query.kind == typeSOA {
		section = sectionAuthority
		if !s.reply.add(sectionAnswer, pointer(headerSize+at), r.soa(v, at)) {
			s.reply.set(flagTruncated)
			return rcodeOK
		}
	}
	l, _ := r.lookupOf(s, v, consulName{lookup: LookupService, name: "consul"})
	res := (*r.catalog.Load()).Lookup(v, l)
	b := r.consulBuilder(s, z, &res)
	var glue [][]byte
	s.order.start(len(res.Targets))
	for i := range min(len(res.Targets), maxNameServers) {
		t := &res.Targets[s.order.at(i)]
		name, ok := b.nodeName(t)
		if !ok {
			continue
		}
		owner := pointer(len(s.reply.buf) + 2 + recordHeader)
		if !s.reply.add(section, pointer(headerSize+at), b.record(typeNS, name)) {
			if section == sectionAnswer {
				s.reply.set(flagTruncated)
			}
			break
		}
		if addr, ok := parseIP(t.NodeAddress.forType(typeANY)); ok {
			glue = append(glue, append(owner, b.address(addr)...))
		}
	}
	for _, record := range glue {
		s.reply.add(sectionAdditional, record)
	}
	return rcodeOK
}

// resolveReverse answers a query for the name of an address. Negative responses have no SOA record, because the server has
// only some names of the reverse zones.
func (r *responder) resolveReverse(s *scratch, v *registry.View, addr netip.Addr) rcode {
	catalog := r.catalog.Load()
	if catalog == nil {
		s.reply.unset(flagAuthority)
		return rcodeServer
	}
	l, _ := r.lookupOf(s, v, consulName{lookup: LookupAddress, addr: addr.Unmap()})
	res := (*catalog).Lookup(v, l)
	if len(res.Targets) == 0 {
		return rcodeName
	}
	b, t := r.consulBuilder(s, r.reverse, &res), &res.Targets[0]
	name, ok := b.nodeName(t)
	if t.Service != "" {
		name, ok = b.nameOf(t.Service, "service")
	}
	if ok && (s.query.kind == typePTR || s.query.kind == typeANY) && !s.reply.add(sectionAnswer, pointer(headerSize), b.record(typePTR, name)) {
		s.reply.set(flagTruncated)
	}
	return rcodeOK
}
