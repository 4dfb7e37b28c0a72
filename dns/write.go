package dns

import (
	"bytes"
	"slices"

	"supercluster/registry"
)

// writeSet adds a record set to the response. The nearest tier comes first; the records of a tier are in random order.
// Records that do not fit are left out.
func (r *responder) writeSet(s *scratch, v *registry.View, z zone, set *rrset) rcode {
	if set.unavailable {
		s.reply.unset(flagAuthority)
		return rcodeServer
	}
	if set.missing {
		return r.negative(s, v, z, rcodeName)
	}
	if set.lastKnown || s.ages != nil && slices.ContainsFunc(set.remotes, s.stale) {
		s.reply.markStale()
		r.metrics.stale.Add(1)
	}
	if set.personal {
		s.reply.markPersonal(s.query.subnet)
	}
	if len(set.records) == 0 {
		return r.negative(s, v, z, rcodeOK)
	}
	if !r.addAnswers(s, v, set) {
		// Some clients of Consul, such as HAProxy, discard truncated addresses and do not use TCP.
		s.reply.shortened = z.names != nativeNames
		hasAddresses := s.shuffled > 0 && (s.query.kind == typeA || s.query.kind == typeAAAA)
		if z.names != consulNames || !hasAddresses {
			s.reply.set(flagTruncated)
		}
	}
	if set.hosts > 0 && r.addGlue(s, v, set) && set.nodes > 0 {
		s.addNodeTexts(set)
	}
	for _, record := range set.additional {
		s.reply.add(sectionAdditional, pointer(headerSize), record)
	}
	return rcodeOK
}

// addAnswers fills the answer section. It returns false if a record does not fit.
func (r *responder) addAnswers(s *scratch, v *registry.View, set *rrset) bool {
	s.included, s.shuffled = s.included[:0], 0
	if !set.aliases {
		return s.addShuffled(sectionAnswer, pointer(headerSize), set, &s.included)
	}
	alias, kind := s.oneAlias(set), s.query.kind
	if !s.reply.add(sectionAnswer, pointer(headerSize), alias.data) {
		return false
	}
	return kind != typeA && kind != typeAAAA && kind != typeANY || r.follow(s, v, sectionAnswer, alias, kind)
}

// addShuffled adds records until one does not fit, and then returns false. It appends their indexes to included, if set.
func (s *scratch) addShuffled(section int, owner []byte, set *rrset, included *[]int) bool {
	from := 0
	for _, end := range set.tiers {
		s.order.start(end - from)
		for n := range end - from {
			i := from + s.order.at(n)
			if !s.reply.add(section, owner, set.records[i].data) {
				return false
			}
			s.shuffled++
			if included != nil {
				*included = append(*included, i)
			}
		}
		from = end
	}
	return true
}

// addGlue adds the addresses of the SRV targets in the response to the additional section, and reports whether all fit. TC
// is not set if some are missing, since the client can query each target.
func (r *responder) addGlue(s *scratch, v *registry.View, set *rrset) bool {
	s.unmark(set.hosts)
	at := headerSize + len(s.query.question)
	for _, i := range s.included {
		rec := &set.records[i]
		target := at + 2 + rec.target
		at += 2 + len(rec.data)
		if s.marked[rec.host] || target > maxPointer {
			continue
		}
		s.marked[rec.host] = true
		if rec.glue == nil {
			if !r.follow(s, v, sectionAdditional, rec, typeA) {
				return false
			}
		} else if !s.reply.add(sectionAdditional, pointer(target), rec.glue) {
			return false
		}
	}
	return true
}

// addNodeTexts adds the metadata of the nodes in the response to the additional section, as much as fits.
func (s *scratch) addNodeTexts(set *rrset) {
	s.unmark(set.nodes)
	at := headerSize + len(s.query.question)
	for _, i := range s.included {
		rec := &set.records[i]
		target := at + 2 + rec.target
		at += 2 + len(rec.data)
		if rec.texts == nil || s.marked[rec.texts.number] {
			continue
		}
		s.marked[rec.texts.number] = true
		owner := rec.texts.owner
		if target <= maxPointer && bytes.Equal(owner, rec.data[rec.target:]) {
			owner = pointer(target)
		}
		for _, record := range rec.texts.records {
			if !s.reply.add(sectionAdditional, owner, record) {
				return
			}
		}
	}
}

// unmark gives marked the length n, with no marks.
func (s *scratch) unmark(n int) {
	s.marked = slices.Grow(s.marked[:0], n)[:n]
	clear(s.marked)
}
