package dns

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"weak"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// maxText limits the text of a TXT record, in bytes, so that one record always fits into the smallest message.
const maxText = 200

// maxTexts limits the TXT records of a name.
const maxTexts = 256

// rr is a resource record, ready to be copied into a response after the name of its owner.
type rr struct {
	// data has the type, class, TTL, length and data of the record.
	data []byte
	// Only for SRV records: host is a number for the target, the same for records with the same target. target is the
	// offset of the target's name in data, also for CNAME records. glue is the address record of the target, without its
	// owner; it is nil for a host name. texts is the metadata of the instance's node, if the record is Consul's.
	host   int
	target int
	glue   []byte
	texts  *nodeTexts
}

// nodeTexts has the TXT records of a node. number identifies the node within a set.
type nodeTexts struct {
	number  int
	owner   []byte
	records [][]byte
}

// recordHeader is the size of the type, class, TTL and length of a record.
const recordHeader = 10

// rrset has the records for one name and type. It is valid while service, reach and region are current.
type rrset struct {
	key registry.ServiceKey
	// service is weak, because an outdated set stays in the cache until its name is queried again.
	service weak.Pointer[registry.ServiceView]
	reach   *plan.Reach
	// failover is that of the view. Consul's names check it in current.
	failover registry.FailoverVersion
	// regions has a set for each region if a response must choose one. weight is their sum, or the part of one.
	regions []*rrset
	weight  uint64
	// label is the region in the name, and region the one that it named. region is nil if the name has no region or
	// `global`.
	label  string
	region *registry.RegionView
	// remotes has the ids of the other regions whose imported data the response depends on.
	remotes [][16]byte
	// records are ordered by tier. tiers has the index after the last record of each tier.
	records []rr
	tiers   []int
	hosts   int // number of distinct SRV targets
	// lastKnown is true if no endpoint is healthy and the records are of the last known ones.
	lastKnown bool
	// missing is true if the name does not exist, because the service has no such port or tag.
	missing bool
	// unavailable is true if it is unknown whether the name exists.
	unavailable bool
	// aliases is true if the records are CNAME records, of which a response has one.
	aliases bool

	// The other fields are only set for Consul's names. current replaces key and service.
	current func(*registry.View) bool
	nodes   int // number of distinct nodes with texts
	// additional has records of the queried name for the additional section.
	additional [][]byte
	// personal is true if the order of the records depends on the client.
	personal bool
}

// size estimates the memory of the set, in bytes.
func (s *rrset) size() int {
	const perSet, perRecord = 512, 80
	size, nodes := perSet, 0
	texts := func(records [][]byte) {
		for _, record := range records {
			size += perRecord + len(record)
		}
	}
	texts(s.additional)
	for i := range s.records {
		rec := &s.records[i]
		size += perRecord + len(rec.data) + len(rec.glue)
		if rec.texts != nil && rec.texts.number == nodes {
			nodes++
			texts(rec.texts.records)
		}
	}
	return size
}

// builder makes record sets.
type builder struct {
	client plan.Client
	ttl    uint32
}

// build makes the record set for a name of a service. zone is the domain in the query; SRV targets are below it.
func (b builder) build(v *registry.View, reach *plan.Reach, sv *registry.ServiceView, s subject, kind uint16, zone string) *rrset {
	set := &rrset{key: sv.Key, service: weak.Make(sv), reach: reach, failover: registry.FailoverVersionOf(v)}
	s, found := s.withTag(sv)
	q := plan.Query{Service: sv.Key, Port: s.port, Tag: s.tag, TagInAnyCase: true, AllRegions: s.region == wordGlobal}
	q.Portless = kind != typeSRV
	known := true
	if s.region != "" && !q.AllRegions {
		q.Region, set.label = s.region, s.region
		set.region, known = v.RegionNamed(s.region)
	}
	if !found || !known {
		set.missing = true
		return set
	}
	p, ok := plan.For(v, reach, b.client, q)
	if !ok {
		set.missing = true
		return set
	}
	if s.group || set.region != nil && plan.Abandoned(v, reach, sv.Key, set.region) {
		return set
	}
	if q.AllRegions {
		p.Tiers = withoutOutranked(v, reach, p.Tiers, kind)
	}
	used := len(p.Tiers)
	if kind == typeA || kind == typeAAAA || kind == typeCNAME {
		used = addressTiers(p)
	}
	set.lastKnown = p.LastKnown()
	if changesSoon(p, used) {
		b.ttl = min(b.ttl, shortTTL)
	}
	switch kind {
	case typeA, typeAAAA, typeCNAME:
		if used > 0 && p.Tiers[0].Split() && !q.AllRegions {
			b.addRegions(v, set, p, kind)
		} else {
			b.addAddresses(set, p.Tiers[:used], kind)
		}
		// Many clients have only IPv4, so a drain must not leave them without an address.
		for n := 1; p.Drains && kind == typeA && len(set.records)+len(set.regions) == 0 && n < len(p.Tiers); n++ {
			b.addAddresses(set, []plan.Tier{{Localities: p.Tiers[n].Localities}}, kind)
			used = max(used, n+1)
		}
	case typeSRV:
		b.addServices(set, p, zone)
	case typeTXT:
		b.addTexts(set, p, sv)
	}
	set.remotes = remoteRegions(v, set, p, used)
	return set
}

// addRegions adds a set for each region of the first tier that has an address of the type.
func (b builder) addRegions(v *registry.View, set *rrset, p plan.Plan, kind uint16) {
	var whole rrset
	b.addAddresses(&whole, p.Tiers[:1], kind)
	for _, tier := range p.Tiers[0].ByRegion() {
		one := &rrset{key: set.key, weight: tier.Weight()}
		p.Tiers = []plan.Tier{tier}
		if b.addAddresses(one, p.Tiers, kind); len(one.records) > 0 && one.aliases == whole.aliases {
			one.remotes = remoteRegions(v, set, p, 1)
			set.regions, set.weight = append(set.regions, one), set.weight+one.weight
		}
	}
}

// choose returns the set for one response. Address records have no weights, so it has those of one region.
func (s *rrset) choose(random *rand.Rand) *rrset {
	if len(s.regions) == 0 {
		return s
	}
	point, n := random.Uint64N(s.weight), 0
	for ; point >= s.regions[n].weight; n++ {
		point -= s.regions[n].weight
	}
	return s.regions[n]
}

// shortTTL is the maximum TTL, in seconds, of a response that may change soon.
const shortTTL = 1

// changesSoon reports whether the first used tiers of a plan may change soon: their endpoints are unhealthy, in several regions, or in a region
// that is not up.
func changesSoon(p plan.Plan, used int) bool {
	if p.LastKnown() || used > 0 && p.Tiers[0].Split() {
		return true
	}
	for _, tier := range p.Tiers[:used] {
		name := tier.Localities[0].Region
		at := slices.IndexFunc(p.Regions, func(r plan.Region) bool { return r.Reach.Region == name })
		if at >= 0 && p.Regions[at].Reach.State != plan.StateUp {
			return true
		}
	}
	return false
}

// addressTiers returns how many tiers an A or AAAA response contains: the first, or all if all regions were queried.
// Address records have no priority, so a client would use the other tiers immediately instead of only after a failure.
func addressTiers(p plan.Plan) int {
	if p.Query.AllRegions {
		return len(p.Tiers)
	}
	return min(len(p.Tiers), 1)
}

// remoteRegions returns the ids of the other regions whose imported data a response depends on: the region in the name;
// otherwise those of the tiers in the response; and if the plan has no tiers, all with an instance of the service.
func remoteRegions(v *registry.View, set *rrset, p plan.Plan, used int) [][16]byte {
	var out [][16]byte
	add := func(r *registry.RegionView, ok bool) {
		if ok && !r.IsLocal() && !slices.Contains(out, r.ID) {
			out = append(out, r.ID)
		}
	}
	if set.region != nil {
		add(set.region, true)
		return out
	}
	if len(p.Tiers) == 0 {
		sv, _ := v.Service(set.key)
		for _, i := range sv.Instances[len(sv.Local()):] {
			add(v.RegionAt(i.Key.Scope))
		}
	}
	for _, tier := range p.Tiers[:used] {
		for _, l := range tier.Localities {
			add(v.RegionAt(l.Endpoints[0].Scope))
		}
	}
	return out
}

// addAddresses adds one record for each distinct address in the tiers. If they have only host names, it adds those as
// aliases. A name cannot have an alias beside addresses, even of the other family.
func (b builder) addAddresses(set *rrset, tiers []plan.Tier, kind uint16) {
	seen := map[netip.Addr]bool{}
	for _, tier := range tiers {
		if tier.Standby {
			continue
		}
		for e := range endpoints(tier) {
			addr := e.Addr.Addr().Unmap().WithZone("")
			if e.Host != "" || seen[addr] {
				continue
			}
			if seen[addr] = true; asksFor(kind, addr) {
				set.records = append(set.records, rr{data: b.address(addr)})
			}
		}
		set.endTier()
	}
	if len(seen) == 0 && len(tiers) > 0 {
		for e := range endpoints(tiers[0]) {
			if !strings.HasSuffix(e.Host, ".invalid") { // such a name never resolves (RFC 6761)
				b.addAlias(set, e.Host)
			}
		}
		set.endTier()
	}
}

// service returns an SRV record. hosts has the numbers of the targets so far.
func (b builder) service(priority, weight, port uint16, target, glue []byte, hosts map[string]int) rr {
	host, ok := hosts[string(target)]
	if !ok {
		host = len(hosts)
		hosts[string(target)] = host
	}
	data := binary.BigEndian.AppendUint16(make([]byte, 0, 6+len(target)), priority)
	data = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(data, weight), port)
	return rr{data: b.record(typeSRV, append(data, target...)), host: host, target: recordHeader + len(data), glue: glue}
}

// endTier marks the end of a tier's records. A tier without records is not counted.
func (s *rrset) endTier() {
	if n := len(s.records); n > 0 && (len(s.tiers) == 0 || s.tiers[len(s.tiers)-1] < n) {
		s.tiers = append(s.tiers, n)
	}
}

// addServices adds one SRV record for each endpoint, with the priority of its tier.
func (b builder) addServices(set *rrset, p plan.Plan, zone string) {
	hosts := map[string]int{}
	for _, tier := range p.Tiers {
		for e := range endpoints(tier) {
			var glue []byte
			target, ok := encodeName(e.Host, rootName)
			if e.Host == "" {
				addr := e.Addr.Addr().Unmap().WithZone("")
				target, glue, ok = append(addrLabels(addr), zone...), b.address(addr), true
			}
			if ok {
				priority, weight := uint16(min(tier.Priority, 65535)), uint16(min(e.Weight, 65535))
				set.records = append(set.records, b.service(priority, weight, e.Addr.Port(), target, glue, hosts))
			}
		}
		set.endTier()
	}
	set.hosts = len(hosts)
}

// addTexts adds one TXT record for each distinct text.
func (b builder) addTexts(set *rrset, p plan.Plan, sv *registry.ServiceView) {
	all := pairs(nil, sv.Definition.GetMetadata())
	for _, tier := range p.Tiers {
		for e := range endpoints(tier) {
			in, ok := sv.InstanceIn(e.Scope, e.Instance)
			if !ok {
				continue
			}
			all = pairs(all, in.Instance.GetMetadata())
			for _, tag := range in.Instance.GetTags() {
				all = append(all, "tag="+tag)
			}
		}
	}
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), func(t string) bool { return len(t) > maxText })
	for _, text := range all[:min(len(all), maxTexts)] {
		set.records = append(set.records, rr{data: b.record(typeTXT, append([]byte{byte(len(text))}, text...))})
	}
	set.endTier()
}

func pairs(dst []string, metadata map[string]string) []string {
	for k, v := range metadata {
		dst = append(dst, k+"="+v)
	}
	return dst
}

// address returns an A or AAAA record without its owner.
func (b builder) address(addr netip.Addr) []byte {
	if addr.Is4() {
		return b.record(typeA, addr.AsSlice())
	}
	return b.record(typeAAAA, addr.AsSlice())
}

// record returns a record without its owner: type, class, TTL, length and data.
func (b builder) record(kind uint16, data []byte) []byte {
	out := binary.BigEndian.AppendUint16(make([]byte, 0, recordHeader+len(data)), kind)
	out = binary.BigEndian.AppendUint16(out, classIN)
	out = binary.BigEndian.AppendUint32(out, b.ttl)
	out = binary.BigEndian.AppendUint16(out, uint16(len(data)))
	return append(out, data...)
}

func endpoints(t plan.Tier) func(yield func(plan.Endpoint) bool) {
	return func(yield func(plan.Endpoint) bool) {
		for _, l := range t.Localities {
			for _, e := range l.Endpoints {
				if !yield(e) {
					return
				}
			}
		}
	}
}
