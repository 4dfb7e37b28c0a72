package progress

import (
	"encoding/hex"
	"fmt"
	"slices"
	"sort"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Subject is the set of records that a read is about. The zero value means that it is unknown.
type Subject struct {
	Tenant, Namespace uint32
	Kind              record.Kind
	// Name is the name of the record, or the prefix of a list.
	Name string
	List bool
	// Complete is set for a list at level home. It waits for the present state of a home instead of a
	// write that could be lost, and fails if a selector can hide any part of the list.
	Complete bool
	// Possible reports whether a name of the kind can start with a prefix. It may be nil.
	Possible func(prefix string) bool
}

func (s *Subject) has(name string) bool {
	return name == s.Name || s.List && strings.HasPrefix(name, s.Name)
}

// placements returns the placements that govern some record of the subject.
func (s *Subject) placements(space *record.FederatedNamespace) []record.Placement {
	if space == nil || s.Kind.Row().Scope != record.ScopePlaced {
		return nil
	}
	all := []record.Placement{space.Home(s.Name)}
	for _, p := range space.Placements {
		if p.Prefix != s.Name && s.has(p.Prefix) && (s.Possible == nil || s.Possible(p.Prefix)) {
			all = append(all, p)
		}
	}
	return all
}

// HomesOf returns each home of a subject once. It returns none if the namespace is not federated.
func (t *Tracker) HomesOf(s Subject) (all []peering.Home, err error) {
	err = t.here.Read(func(r state.Reader) error {
		space, found, err := state.ReadFederated(r, s.Tenant, s.Namespace)
		if err != nil || !found {
			return err
		}
		for _, p := range s.placements(space) {
			home := t.peers.Home(s.Tenant, s.Namespace, p.Prefix)
			if home.State = p.State; p.State != 0 && home.Here != (p.Home == state.AliasSelf) {
				home.State |= record.PlacementHeld // the registry has yet to load the move
			}
			if at := slices.IndexFunc(all, func(h peering.Home) bool { return h.Region == home.Region }); at >= 0 {
				all[at].State |= home.State
			} else {
				all = append(all, home)
			}
		}
		return nil
	})
	return all, err
}

// selects reports whether a selector matches a part of the subject, and whether it matches all of it.
func (c *sessionCheck) selects(selector record.Selector) (part, whole bool) {
	if len(selector) == 0 || c.space == nil {
		return true, len(selector) == 0
	}
	s := &c.subject
	for i, term := range selector {
		k := record.FeedKey{Tenant: c.tenant, Namespace: c.space.Namespace, Kind: s.Kind, Name: s.Name}
		whole = whole || selector[i:i+1].Picks(&k) && (!s.List || !term.Exact)
		k.Name = term.Name
		part = part || s.has(k.Name) && selector[i:i+1].Picks(&k)
	}
	return part || whole, whole
}

func (c *sessionCheck) hidden(kind fault.Kind, cause string) error {
	return fault.New(kind, "this region does not show what region %q wrote: %s", c.t.peers.Name(c.write.Region), cause).
		WithHint("send the read to that region; `supercluster federation status` and `supercluster federation channels` show what is imported")
}

const (
	notLinked   = "the tenant is not linked"
	notSelected = "the import selector hides it"
)

// checkShown fails if a write that has arrived is hidden here.
func (c *sessionCheck) checkShown() error {
	if c.space == nil {
		return nil
	}
	selector, err := state.ImportSelector(c.rows, c.alias)
	if err != nil {
		return err
	}
	if disputed, err := c.disputed(); err != nil {
		return err
	} else if disputed { // retryable, because this region may be about to follow an adoption
		return c.hidden(fault.Unavailable, "the two regions disagree about the home")
	}
	enough := func(s record.Selector) bool {
		part, whole := c.selects(s)
		return whole || part && !c.subject.Complete
	}
	offered := slices.ContainsFunc(c.channels, func(ch sessionChannel) bool {
		return ch.Class == c.subject.Kind.Row().Class && ch.MayHave(c.t.here.Identity.RegionID) && enough(ch.Selector)
	})
	home := slices.ContainsFunc(c.subject.placements(c.space), func(p record.Placement) bool { return p.Home == c.alias })
	switch {
	case home && c.tenant == [16]byte{}:
		return c.hidden(fault.Conflict, notLinked)
	case home && !enough(selector):
		return c.hidden(fault.Conflict, notSelected)
	case !offered && (home || c.subject.Kind == record.KindInstance && c.withdrawn()):
		return c.hidden(fault.Conflict, "no channel of that region offers it to this one")
	case len(selector) > 0 || c.tenant == [16]byte{}:
		return c.checkWritten(selector)
	}
	return nil
}

// withdrawn reports whether this region was removed from the audiences of the subject's class.
func (c *sessionCheck) withdrawn() bool {
	return !slices.ContainsFunc(c.channels, func(ch sessionChannel) bool {
		return ch.Class == c.subject.Kind.Row().Class && ch.MayHave(c.t.here.Identity.RegionID)
	})
}

// checkWritten looks the write up in the channels' logs, for subjects of which only some records
// come from its region.
func (c *sessionCheck) checkWritten(selector record.Selector) error {
	// The writes of other tenants must not affect the result, which would reveal their names.
	former, _, err := c.rows.Get(record.AppendFormerLinkKey(nil, c.alias, c.subject.Tenant))
	if err != nil {
		return err
	}
	unlinked := string(former)
	return c.eachWritten(func(k record.FeedKey) error {
		switch {
		case k.Tenant == c.tenant && !selector.Picks(&k):
			return c.hidden(fault.Conflict, notSelected)
		case c.tenant == [16]byte{} && string(k.Tenant[:]) == unlinked:
			return c.hidden(fault.Conflict, notLinked)
		}
		return nil
	})
}

// eachWritten visits the keys that the write changed and that match the subject, in any tenant. It sees
// only those that the channels' logs still have.
func (c *sessionCheck) eachWritten(visit func(record.FeedKey) error) error {
	for _, ch := range c.channels {
		if ch.Class != c.subject.Kind.Row().Class || ch.state.Position.Incarnation != c.write.Incarnation {
			continue
		}
		changes, err := c.changesIn(&ch)
		if err != nil {
			return err
		}
		for _, change := range changes {
			k, err := record.DecodeFeedKey(change.Key)
			if err != nil || k.Namespace != c.space.Namespace || k.Kind != c.subject.Kind || !c.subject.has(k.Name) {
				continue
			}
			if err := visit(k); err != nil {
				return err
			}
		}
	}
	return nil
}

// changesIn returns what the write changed in a channel, if the log still has it.
func (c *sessionCheck) changesIn(ch *sessionChannel) (changes []record.FeedChange, failure error) {
	s := &ch.state
	var first record.FeedRecord
	sort.Search(int(s.Position.Sequence-s.FloorSequence), func(i int) bool {
		rows, err := state.FeedLog(c.rows, c.alias, ch.ID, s, s.FloorSequence+uint64(i), 1)
		if err == nil && len(rows) > 0 {
			if rows[0].Revision < c.write.Revision {
				return false
			}
			first, err = record.DecodeFeedRecord(rows[0].Record)
		}
		if err != nil {
			failure = err
		}
		return true
	})
	if first.Revision != c.write.Revision || first.Backfill {
		return nil, failure
	}
	return first.Changes, failure
}

// disputed reports whether the write's region takes itself for the home of a part of the subject
// that has another home here.
func (c *sessionCheck) disputed() (bool, error) {
	ours := c.subject.placements(c.space)
	if !slices.ContainsFunc(ours, func(p record.Placement) bool { return p.Home != c.alias }) {
		return false, nil
	}
	if exported, err := c.exportsAsHome(); exported || err != nil {
		return exported, err
	}
	theirs, err := c.claimed()
	return slices.ContainsFunc(append(ours, c.subject.placements(theirs)...), func(p record.Placement) bool {
		name := max(p.Prefix, c.subject.Name) // one is a prefix of the other
		return theirs.Home(name).Home == c.alias && c.space.Home(name).Home != c.alias
	}), err
}

// exportsAsHome reports whether the write's region exports the first record of the subject without
// being its home here. The records of an adopter can arrive before its placements.
func (c *sessionCheck) exportsAsHome() (bool, error) {
	key := record.FeedKey{Tenant: c.tenant, Namespace: c.space.Namespace, Kind: c.subject.Kind, Name: c.subject.Name}
	for _, ch := range c.channels {
		if ch.state.Quarantined == 0 {
			continue
		}
		from := record.AppendImportedKey(nil, c.alias, ch.ID, record.AppendFeedKey(nil, &key))
		at, value, found, err := c.rows.First(from, record.AppendImportedKey(nil, c.alias, ch.ID+1, nil))
		if err != nil {
			return false, err
		} else if !found {
			continue
		}
		k, err := record.DecodeFeedKey(record.ImportedFeedKey(at))
		if err != nil || k.Tenant != key.Tenant || k.Namespace != key.Namespace || k.Kind != key.Kind || !c.subject.has(k.Name) {
			continue
		}
		if row, err := record.DecodeImported(value); err != nil || row.Quarantine == record.QuarantineNotHome {
			return err == nil, err
		}
	}
	return false, nil
}

// claimed returns the placements of the write's region. Home is set only in those that name that
// region, and From only says that a placement was adopted.
func (c *sessionCheck) claimed() (*record.FederatedNamespace, error) {
	front := fmt.Sprintf("%x/%s/", c.tenant, c.space.Namespace)
	found, err := state.ReadRange(c.rows, record.Range{
		Kind: record.KindPlacement, Scope: c.alias, From: front, To: record.PrefixEnd(front), Limit: record.MaxPlacements,
	}, 0)
	theirs := &record.FederatedNamespace{}
	for _, rec := range found.Records {
		p, stored := record.Placement{Prefix: rec.Key.Name[len(front):]}, &pb.Placement{}
		if proto.Unmarshal(rec.Value, stored) == nil && stored.GetHome() == hex.EncodeToString(c.write.Region[:]) {
			p.Home = c.alias
		}
		adoption := new(pb.StoredAdoption)
		if proto.Unmarshal(rec.Value, adoption) == nil && len(adoption.GetFrom()) > 0 {
			p.From = c.alias
		}
		if adoption.GetMove() != nil {
			p.State = record.PlacementTracked
		}
		theirs.Placements = append(theirs.Placements, p)
	}
	return theirs, err
}
