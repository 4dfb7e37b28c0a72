package dns

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
)

const (
	// maxRecordTTL is the largest TTL that RFC 2181 allows, in seconds.
	maxRecordTTL = math.MaxInt32
	// consulPriority is the priority of all SRV records of Consul.
	consulPriority = 1
)

// consulBuilder makes the record set for a result of the catalog.
type consulBuilder struct {
	builder
	*Result
	// zone is the domain in wire format. Names omit the namespace if it is homeNamespace.
	zone, homeNamespace string
}

func (b consulBuilder) build(lookup LookupKind, q *query) *rrset {
	set := &rrset{missing: len(b.Targets) == 0, unavailable: b.Unavailable}
	if b.Region != nil && !b.Region.IsLocal() {
		set.remotes = [][16]byte{b.Region.ID}
	}
	switch {
	case set.missing:
	case lookup == LookupNode:
		b.addNode(set, &b.Targets[0], q.kind)
	case q.kind == typeSRV:
		b.addLocations(set, q)
	default:
		b.addHosts(set, q)
	}
	return set
}

// groups returns the nearest targets, and the others.
func (b consulBuilder) groups() [2][]Target {
	return [2][]Target{b.Targets[:b.Nearest], b.Targets[b.Nearest:]}
}

// addressOf returns the address of an instance, and whether it is that of its node. An instance whose address is the queried
// name has that of its node, since an alias would point to itself.
func addressOf(t *Target, q *query) (address string, ofNode bool) {
	address = t.Address.forType(q.kind)
	if _, isIP := parseIP(address); address != "" && !isIP {
		if name, ok := encodeName(address, rootName); ok && bytes.EqualFold(name, q.name[:q.size]) {
			address = ""
		}
	}
	return cmp.Or(address, t.NodeAddress.forType(q.kind)), address == ""
}

// addHosts adds a record for each distinct IP address of the queried type. If there is none, it adds the host names as aliases.
func (b consulBuilder) addHosts(set *rrset, q *query) {
	seen := map[netip.Addr]bool{}
	var aliases rrset
	for _, group := range b.groups() {
		for i := range group {
			address, _ := addressOf(&group[i], q)
			if addr, ok := parseIP(address); !ok {
				b.addAlias(&aliases, address)
			} else if asksFor(q.kind, addr) && !seen[addr] {
				seen[addr] = true
				set.records = append(set.records, rr{data: b.address(addr)})
			}
		}
		set.endTier()
		aliases.endTier()
	}
	if len(set.records) == 0 {
		set.records, set.tiers, set.aliases = aliases.records, aliases.tiers, true
	}
}

// addLocations adds an SRV record for each distinct node, target and port.
func (b consulBuilder) addLocations(set *rrset, q *query) {
	type location struct {
		node, target string
		port         uint16
	}
	seen, hosts, texts := map[location]bool{}, map[string]int{}, map[string]*nodeTexts{}
	for _, group := range b.groups() {
		for i := range group {
			t := &group[i]
			address, ofNode := addressOf(t, q)
			name, glue, ok := b.targetOf(t, address, ofNode)
			at := location{t.Node, string(name), t.Port}
			if !ok || seen[at] {
				continue
			}
			seen[at] = true
			rec := b.service(consulPriority, t.Weight, t.Port, name, glue, hosts)
			if node, ok := b.nodeName(t); ok && len(t.NodeMeta) > 0 {
				if texts[t.Node] == nil {
					texts[t.Node] = &nodeTexts{number: len(texts), owner: node, records: b.metaTexts(t.NodeMeta)}
				}
				rec.texts = texts[t.Node]
			}
			set.records = append(set.records, rec)
		}
		set.endTier()
	}
	set.hosts, set.nodes = len(hosts), len(texts)
}

// targetOf returns the target of an SRV record, and its address record unless it is a host name.
func (b consulBuilder) targetOf(t *Target, address string, ofNode bool) (name, glue []byte, ok bool) {
	addr, isIP := parseIP(address)
	if !isIP {
		name, ok = encodeName(address, rootName)
		return name, nil, ok
	}
	if ofNode && address == t.NodeAddress.Default {
		if name, ok = b.nodeName(t); ok {
			return name, b.address(addr), true
		}
	}
	region, ok := encodeName(b.Region.Name, b.zone)
	return append(addrLabels(addr), region...), b.address(addr), ok
}

// addNode adds the address and the metadata of a node.
func (b consulBuilder) addNode(set *rrset, t *Target, kind uint16) {
	if kind != typeA && kind != typeAAAA && kind != typeTXT && kind != typeANY && kind != typeCNAME {
		return
	}
	address := t.NodeAddress.forType(kind)
	if addr, ok := parseIP(address); !ok && kind != typeTXT {
		b.addAlias(set, address)
	} else if ok && asksFor(kind, addr) {
		set.records = append(set.records, rr{data: b.address(addr)})
	}
	set.endTier()
	texts := b.metaTexts(t.NodeMeta)
	if kind != typeTXT && (kind != typeANY || set.aliases) {
		set.additional = texts
		return
	}
	for _, text := range texts {
		set.records = append(set.records, rr{data: text})
	}
	set.endTier()
}

// metaTexts returns a TXT record for each entry: KEY=VALUE with the quoting of RFC 1464, or only the value if the key starts
// with `rfc1035-`.
func (b consulBuilder) metaTexts(meta map[string]string) [][]byte {
	records := make([][]byte, 0, len(meta))
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		text := meta[key]
		if !strings.HasPrefix(strings.ToLower(key), "rfc1035-") {
			text = keyQuoter.Replace(key) + "=" + strings.ReplaceAll(text, "`", "``")
		}
		var data []byte
		for more := true; more; more = text != "" {
			n := min(len(text), math.MaxUint8)
			data, text = append(append(data, byte(n)), text[:n]...), text[n:]
		}
		records = append(records, b.record(typeTXT, data))
	}
	return records
}

var keyQuoter = strings.NewReplacer("`", "``", "=", "`=", " ", "` ")

func (b consulBuilder) nodeName(t *Target) ([]byte, bool) { return b.nameOf(t.Node, "node") }

// nameOf returns the full name of a node or service of the result. It returns false if DNS cannot represent it.
func (b consulBuilder) nameOf(name, keyword string) ([]byte, bool) {
	place := b.Region.Name
	if b.Namespace.Namespace != b.homeNamespace {
		place = b.Namespace.Namespace + ".ns." + place + ".dc"
	}
	return encodeName(name+"."+keyword+"."+place, b.zone)
}

func parseIP(address string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(address)
	return addr.Unmap().WithZone(""), err == nil
}

// asksFor reports whether a type of query asks for an address of this family.
func asksFor(kind uint16, addr netip.Addr) bool {
	return kind == typeANY || kind == typeA && addr.Is4() || kind == typeAAAA && addr.Is6()
}
