package adoption

import (
	"slices"
	"strings"

	"supercluster/region/record"
	"supercluster/region/state"
)

// How much of a placement passes selectors and audiences. The numbers are sent in a MoveReport.
const (
	nothing uint32 = iota
	part
	everything
)

// eachChannel visits the channels of this region, or those of a peer that this region may have.
func (s *space) eachChannel(alias uint32, visit func(*record.Channel, *record.FeedState) error) error {
	own, err := state.Channels(s.rows)
	if err != nil {
		return err
	}
	return state.EachFeedState(s.rows, alias, func(id uint32, f *record.FeedState) error {
		if at := slices.IndexFunc(own, func(c record.Channel) bool { return c.ID == id }); alias == state.AliasSelf && at >= 0 {
			return visit(&own[at], f)
		}
		if doc, err := record.DecodeChannelDocument(f.Document); err == nil && doc.Channel.MayHave(s.id(state.AliasSelf)) {
			return visit(&doc.Channel, f)
		}
		return nil
	})
}

// eachPlacing is eachChannel for the channels that carry placed records.
func (s *space) eachPlacing(alias uint32, visit func(*record.Channel, *record.FeedState) error) error {
	return s.eachChannel(alias, func(c *record.Channel, f *record.FeedState) error {
		if !c.Class.Places() {
			return nil
		}
		return visit(c, f)
	})
}

// selected returns how much of the names with the prefix k.Name a selector matches.
func selected(selector record.Selector, k record.FeedKey) (most uint32) {
	if len(selector) == 0 {
		return everything
	}
	for i, term := range selector {
		inside := k
		if inside.Name = term.Name; !term.Exact && selector[i:i+1].Picks(&k) {
			return everything
		} else if strings.HasPrefix(term.Name, k.Name) && selector[i:i+1].Picks(&inside) {
			most = part
		}
	}
	return most
}

// ofAllKinds combines how much of each placed kind passes.
func (s *space) ofAllKinds(tenant [16]byte, prefix string, passes func(record.FeedKey) uint32) uint32 {
	least, most := everything, nothing
	for _, kind := range record.PlacedKinds() {
		n := passes(record.FeedKey{Tenant: tenant, Namespace: s.FederatedNamespace.Namespace, Kind: kind, Name: prefix})
		least, most = min(least, n), max(most, n)
	}
	if least != most {
		return part
	}
	return most
}

// exported returns how much of a placement the channels of one region carry to another. Everything
// includes the placement records, without which the other region would not learn of a move.
func (s *space) exported(from, to uint32, tenant [16]byte, prefix string) (uint32, error) {
	var channels []record.Channel
	most := part
	err := s.eachChannel(from, func(c *record.Channel, _ *record.FeedState) error {
		if c.Admits(s.id(to)) {
			if channels = append(channels, *c); c.Class == record.ClassControl && len(c.Selector) == 0 {
				most = everything
			}
		}
		return nil
	})
	return min(most, s.ofAllKinds(tenant, prefix, func(k record.FeedKey) (n uint32) {
		for _, c := range channels {
			if c.Class == k.Kind.Row().Class {
				n = max(n, selected(c.Selector, k))
			}
		}
		return n
	})), err
}

// imported returns how much of a placement this region's link and import selector show from a peer, and
// the peer's tenant.
func (s *space) imported(from uint32, prefix string) (uint32, [16]byte, error) {
	tenant, linked, err := state.LinkedTenant(s.rows, from, s.Space.Tenant)
	if err != nil || !linked {
		return nothing, tenant, err
	}
	selector, err := state.ImportSelector(s.rows, from)
	return s.ofAllKinds(tenant, prefix, func(k record.FeedKey) uint32 { return selected(selector, k) }), tenant, err
}

// copyOf returns how much of a placement this region gets from a peer.
func (s *space) copyOf(from uint32, prefix string) (uint32, error) {
	shown, tenant, err := s.imported(from, prefix)
	if err != nil {
		return nothing, err
	}
	sent, err := s.exported(from, state.AliasSelf, tenant, prefix)
	return min(shown, sent), err
}
