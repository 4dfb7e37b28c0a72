package dns

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"supercluster/registry"
)

// rootName is the root domain in wire format.
const rootName = "\x00"

// maxAliasDepth limits how many host names in served domains one response follows.
const maxAliasDepth = 3

// maxPointer is the highest offset that a compression pointer can hold.
const maxPointer = 0x3fff

// encodeName returns a name followed by a domain, in wire format. It returns false if DNS cannot represent it.
func encodeName(name, domain string) ([]byte, bool) {
	out := make([]byte, 0, len(name)+1+len(domain))
	for label := range strings.SplitSeq(strings.TrimSuffix(name, "."), ".") {
		if label == "" || len(label) > 63 {
			return nil, false
		}
		out = append(append(out, byte(len(label))), label...)
	}
	out = append(out, domain...)
	return out, len(out) <= maxNameSize
}

// addAlias adds a CNAME record for a host name.
func (b builder) addAlias(set *rrset, host string) {
	if name, ok := encodeName(host, rootName); ok {
		set.records, set.aliases = append(set.records, rr{data: b.record(typeCNAME, name), target: recordHeader}), true
	}
}

// oneAlias picks a record from the first tier of a set of aliases. A name can have only one CNAME record.
func (s *scratch) oneAlias(set *rrset) *rr { return &set.records[s.order.random.IntN(set.tiers[0])] }

// follow adds the addresses of the host name in a CNAME or SRV record, if this server has them. Stub resolvers do not follow
// aliases themselves. It returns false if the records do not fit.
func (r *responder) follow(s *scratch, v *registry.View, section int, from *rr, kind uint16) bool {
	var visited [maxAliasDepth][]byte
	for depth := range maxAliasDepth {
		name := from.data[from.target:]
		again := func(earlier []byte) bool { return bytes.EqualFold(earlier, name) }
		if section == sectionAnswer && again(s.query.name[:s.query.size]) || slices.ContainsFunc(visited[:depth], again) {
			return true // the aliases form a loop
		}
		visited[depth] = name
		set := r.setOfName(s, v, name, kind)
		switch {
		case set == nil || len(set.records) == 0:
			return true
		case !set.aliases:
			return s.addShuffled(section, name, set, nil)
		}
		if from = s.oneAlias(set); !s.reply.add(section, name, from.data) {
			return false
		}
	}
	return true
}

// setOfName returns the records of a service or node name in wire format, or nil if this server has no such name.
func (r *responder) setOfName(s *scratch, v *registry.View, name []byte, kind uint16) *rrset {
	q := &s.followed
	s.followedPacket = append(append(s.followedPacket[:0], make([]byte, headerSize)...), name...)
	s.followedPacket = binary.BigEndian.AppendUint32(s.followedPacket, uint32(kind)<<16|uint32(classIN))
	q.size, q.depth = 0, 0
	if _, ok := q.parseQuestion(s.followedPacket); !ok {
		return nil
	}
	z, ok := r.zoneOf(q)
	if !ok {
		return nil
	}
	var set *rrset
	if z.names != consulNames {
		set, _ = r.nativeSet(s, v, z, q)
	}
	if (set == nil || set.missing) && z.names != nativeNames && r.catalog.Load() != nil {
		set, _ = r.consulSet(s, v, z, q)
	}
	return set
}
