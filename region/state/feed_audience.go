package state

import (
	"slices"

	"supercluster/region/record"
)

// restrictChannels limits the audiences of the region's channels to its current peers, once it has
// removed a peer. It runs in the entry that changes the peers or a channel, so no later record
// travels with a document that admits a removed region. The caller stores the documents.
//
// A healing region exports nothing, and compares the generations of its documents with those at its
// peers. Its audiences are updated when it starts the next incarnation.
func restrictChannels(r Reader, rules rules, f *federation) (changed bool, err error) {
	if !rules.restrictsAudiences || f.row.Fence == record.FenceHealing {
		return false, nil
	}
	regions, err := Regions(r)
	if err != nil {
		return false, err
	}
	// A region that was rebuilt may know of a removal only from the documents that it recovered.
	needed := slices.ContainsFunc(f.channels, func(c ownChannel) bool { return c.doc.Restricted() })
	var peers [][16]byte
	for _, region := range regions {
		if region.Removed {
			needed = true
		} else if region.ID != f.self {
			peers = append(peers, region.ID)
		}
	}
	if !needed {
		return false, nil
	}
	for i := range f.channels {
		doc := &f.channels[i].doc
		if audience := doc.RestrictedAudience(f.self, peers); !slices.Equal(audience, doc.Audience) {
			doc.Audience, changed = audience, true
			doc.Generation++
		}
	}
	return changed, nil
}

// AudiencesOutdated reports whether a channel admits a region that was removed before rules.restrictsAudiences applied.
// Any OpPeer updates the audiences.
func AudiencesOutdated(r Reader, self [16]byte) (bool, error) {
	level, err := AppliedLevel(r)
	if err != nil {
		return false, err
	}
	f := &federation{self: self}
	if f.row, _, err = ReadFederation(r); err != nil {
		return false, err
	}
	docs, err := Channels(r)
	if err != nil {
		return false, err
	}
	for i := range docs {
		f.channels = append(f.channels, ownChannel{doc: docs[i]})
	}
	return restrictChannels(r, regionRules(level), f)
}

// AppliedLevel returns the feature level of the region's state.
func AppliedLevel(r Reader) (uint32, error) {
	head, err := readHead(r)
	return head.Level, err
}
