package dns

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"sync/atomic"
	"time"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// responder makes responses. All sockets share it; the memory for one response is in a scratch.
type responder struct {
	view    func() *registry.View
	reach   func() *plan.Reach
	tenant  string
	tenants tenantSet
	zones   []zone // ordered by the number of labels, most first
	servers []netip.Addr
	build   builder
	cache   *cache
	metrics *metrics
	ages    func() func(region [16]byte) (time.Duration, bool)

	incomplete  func() bool
	catalog     *atomic.Pointer[Catalog]
	consulCache *cache
	// reverse is the domain of the names in PTR records. It is zero if Consul's names are not served.
	reverse zone
}

// staleAfter is the age from which imported data of another region makes a response stale. While the link to the region
// works, the data is seldom older than a second.
const staleAfter = 5 * time.Second

// scratch is the reusable memory of one worker. It is not safe for concurrent use.
type scratch struct {
	// remote is true if the source address of a UDP query is not trusted. Such an address may be forged.
	remote bool
	query  query
	reply  reply
	key    []byte
	order  order
	// included has the indexes of the records in the response, in their order.
	included []int
	// shuffled counts the records that addShuffled has added to the response.
	shuffled int
	// marked has the SRV targets, or the nodes, whose records are in the additional section already.
	marked []bool
	// followed is the question for the target of an alias, and followedPacket its encoding.
	followed       query
	followedPacket []byte
	// client has no namespace for a query to the listener.
	client Client
	reach  *plan.Reach
	// ages returns the age of the imported data of a region; false if it is unknown. nil: no data is old.
	ages func(region [16]byte) (time.Duration, bool)
}

// stale reports whether the imported data of a region is old, or its age unknown.
func (s *scratch) stale(region [16]byte) bool {
	age, known := s.ages(region)
	return !known || age > staleAfter
}

func newScratch() *scratch {
	return &scratch{
		reply: reply{buf: make([]byte, 0, 2*maxUDP)},
		key:   make([]byte, 0, maxNameSize+2),
		order: order{random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))},
	}
}

// maxAmplification limits a UDP response to an untrusted source to this multiple of the query's size. An attacker can send
// queries with the source address of a victim, who then receives the responses. A larger response needs TCP, which
// validates the address.
const maxAmplification = 3

// answer returns the response to a packet, or nil if there is none. The response is valid until the next call with the same
// scratch.
func (r *responder) answer(s *scratch, packet []byte, via transport) []byte {
	q := &s.query
	code, ok := q.parse(packet)
	if !ok {
		r.metrics.ignored.Add(1)
		return nil
	}
	limit := maxTCP
	if via == viaUDP {
		limit = min(q.payload, maxDatagram)
		if s.remote {
			limit = min(limit, maxUDP, maxAmplification*len(packet))
		}
	}
	s.reply.begin(q, limit)
	if code == rcodeOK {
		code = r.resolve(s)
	}
	if code == rcodeName && r.incomplete != nil && r.incomplete() {
		s.reply.begin(q, limit)
		code = rcodeServer
	}
	out := s.reply.end(code)
	r.metrics.count(via, code, out)
	return out
}

// retryOverTCP returns an empty response with TC set, for a client that exceeds its rate: it can repeat the query over TCP,
// which validates its address. The response is not larger than the query.
func (r *responder) retryOverTCP(s *scratch, packet []byte) []byte {
	if _, ok := s.query.parse(packet); !ok {
		return nil
	}
	s.query.edns = false
	s.reply.begin(&s.query, minUDP)
	s.reply.set(flagTruncated)
	return s.reply.end(rcodeOK)
}

// resolve writes the records of the response and returns its code.
func (r *responder) resolve(s *scratch) rcode {
	q := &s.query
	if q.class != classIN {
		return rcodeRefused
	}
	switch q.kind {
	case typeAXFR, typeIXFR, typeMAILA, typeMAILB:
		return rcodeRefused
	}
	z, served := r.zoneOf(q)
	var reverse netip.Addr
	if !served && r.reverse != (zone{}) {
		reverse, served = parseReverse(q)
	}
	if !served || q.kind == typeANY && !reverse.IsValid() && z.names == nativeNames {
		return rcodeRefused
	}
	if r.ages != nil {
		s.ages = r.ages()
	}
	v := r.view()
	if v.At().System == 0 && v.At().Data == 0 {
		return rcodeServer
	}
	s.reply.set(flagAuthority)
	s.reach = r.reach()
	switch {
	case reverse.IsValid():
		return r.resolveReverse(s, v, reverse)
	case z.names == consulNames:
		return r.resolveConsul(s, v, z)
	case z.names == bothNames:
		return r.resolveShared(s, v, z)
	}
	return r.resolveNative(s, v, z)
}

// home returns the client's tenant, and the namespace of the names that specify none.
func (r *responder) home(s *scratch) registry.NamespaceKey {
	return registry.NamespaceOf(cmp.Or(s.client.Namespace.Tenant, r.tenant), s.client.Namespace.Namespace)
}

// namespaceOf returns the namespace of a name. A name with a tenant means the same to all clients.
func (r *responder) namespaceOf(s *scratch, sub subject) registry.NamespaceKey {
	if sub.tenant != "" {
		return registry.NamespaceOf(sub.tenant, sub.namespace)
	}
	home := r.home(s)
	return registry.NamespaceOf(home.Tenant, cmp.Or(sub.namespace, home.Namespace))
}

// keyOf returns the cache key of a question. It is valid until the next call.
func (r *responder) keyOf(s *scratch, q *query) []byte {
	s.key = append(append(s.key[:0], q.name[:q.size]...), byte(q.kind>>8), byte(q.kind))
	if home := s.client.Namespace; home.Tenant != "" {
		s.key = append(append(append(s.key, home.Tenant...), '/'), home.Namespace...)
	}
	if s.client.OnlyPassing {
		s.key = append(s.key, '/')
	}
	return s.key
}

func (r *responder) zoneOf(q *query) (zone, bool) {
	for _, z := range r.zones {
		if z.holds(q) {
			return z, true
		}
	}
	return zone{}, false
}

func (r *responder) resolveNative(s *scratch, v *registry.View, z zone) rcode {
	set, sub := r.nativeSet(s, v, z, &s.query)
	if set != nil {
		return r.writeSet(s, v, z, set)
	}
	return r.resolveOther(s, v, z, sub)
}

// nativeSet returns the records of a service's name. For other names it returns nil, and what they identify.
func (r *responder) nativeSet(s *scratch, v *registry.View, z zone, q *query) (*rrset, subject) {
	key := r.keyOf(s, q)
	if set, ok := r.cache.get(v, s.reach, key); ok && s.client.sees(set.key) {
		return set.choose(s.order.random), subject{}
	}
	sub := r.tenants.parse(v, q, q.depth-z.depth)
	if sub.kind == subjectNone || !validRegion(v, sub.region) { // a name with another meaning keeps it
		if virtual, ok := r.tenants.parseVirtual(q, q.depth-z.depth); ok {
			sub = virtual
		}
	}
	if sub.kind == subjectVirtual {
		return r.virtualSet(s, v, sub, q.kind), subject{}
	}
	if sub.kind != subjectService {
		return nil, sub
	}
	sv, ok := v.Service(r.namespaceOf(s, sub).Service(sub.service))
	if !ok || sv.HoldsNodes() || !s.client.sees(sv.Key) {
		return nil, subject{}
	}
	set := r.build.build(v, s.reach, sv, sub, q.kind, z.wire)
	if !set.missing {
		r.cache.put(key, set)
	}
	return set.choose(s.order.random), sub
}

// resolveOther answers queries for names that do not belong to a service.
func (r *responder) resolveOther(s *scratch, v *registry.View, z zone, sub subject) rcode {
	kind := s.query.kind
	found := false
	if !validRegion(v, sub.region) {
		return r.negative(s, v, z, rcodeName)
	}
	switch sub.kind {
	case subjectNone:
		return r.negative(s, v, z, rcodeName)
	case subjectEmpty:
		if sub.namespace != "" {
			ns := r.namespaceOf(s, sub)
			if _, ok := v.Namespace(ns.Tenant, ns.Namespace); !ok || !s.client.seesNamespace(ns) {
				return r.negative(s, v, z, rcodeName)
			}
		}
	case subjectApex:
		switch kind {
		case typeSOA:
			found = s.reply.add(sectionAnswer, pointer(headerSize), r.soa(v, z.offset(&s.query)))
		case typeNS:
			found = s.reply.add(sectionAnswer, pointer(headerSize), r.build.record(typeNS, append([]byte("\x02ns"), pointer(headerSize)...)))
			for _, addr := range r.servers {
				s.reply.add(sectionAdditional, []byte("\x02ns"), pointer(headerSize), r.build.address(addr))
			}
		}
	case subjectServer:
		for _, addr := range r.servers {
			found = r.addAddress(s, addr) || found
		}
	case subjectAddr:
		found = r.addAddress(s, sub.addr)
	}
	if !found && s.reply.full {
		s.reply.set(flagTruncated)
		return rcodeOK
	}
	if !found {
		return r.negative(s, v, z, rcodeOK)
	}
	return rcodeOK
}

// validRegion reports whether the region in a name is empty, `global` or a known region.
func validRegion(v *registry.View, region string) bool {
	if region == "" || region == wordGlobal {
		return true
	}
	_, ok := v.RegionNamed(region)
	return ok
}

// addAddress adds an address record for the queried name if its type was queried.
func (r *responder) addAddress(s *scratch, addr netip.Addr) bool {
	if asksFor(s.query.kind, addr) {
		return s.reply.add(sectionAnswer, pointer(headerSize), r.build.address(addr))
	}
	return false
}

// negative adds the SOA record for a name or type that does not exist. It tells resolvers how long to cache that.
func (r *responder) negative(s *scratch, v *registry.View, z zone, code rcode) rcode {
	at := z.offset(&s.query)
	s.reply.add(sectionAuthority, pointer(headerSize+at), r.soa(v, at))
	return code
}

// soa returns the SOA record. at is the offset of the domain's name in the question.
func (r *responder) soa(v *registry.View, at int) []byte {
	domain := pointer(headerSize + at)
	data := append([]byte("\x02ns"), domain...)
	data = append(append(data, "\x0ahostmaster"...), domain...)
	for _, n := range []uint32{uint32(v.At().Data), 3600, 600, 86400, r.build.ttl} {
		data = binary.BigEndian.AppendUint32(data, n)
	}
	return r.build.record(typeSOA, data)
}

// pointer returns a compression pointer to a name at an offset in the message, in place of the name itself.
func pointer(offset int) []byte { return []byte{0xc0 | byte(offset>>8), byte(offset)} }
