package progress

import (
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// checkHomes fails if this region does not get the subject from the home that has the write: the
// write's region, or the one that has adopted the write.
func (c *sessionCheck) checkHomes(adopted bool) error {
	if adopted || c.subject.Kind != 0 && c.space == nil && !c.own() {
		if row, _, err := state.ReadFederation(c.rows); err != nil {
			return err
		} else if row.Fence == record.FenceHealing {
			return c.hidden(fault.Unavailable, "this region is fenced while it recovers its placements and records")
		}
	}
	claims := map[uint32]*record.FederatedNamespace{}
	for _, p := range c.subject.placements(c.space) {
		if p.Home == state.AliasSelf || p.Home != c.alias && (!adopted || p.From == 0) {
			continue
		}
		if p.From == state.AliasSelf {
			if err := c.checkLeftovers(p); err != nil {
				return err
			}
		}
		home := c
		if p.Home != c.alias {
			regions, err := state.Regions(c.rows)
			if err != nil {
				return err
			}
			home = &sessionCheck{t: c.t, rows: c.rows, write: Write{Region: regions[p.Home-1].ID}, subject: c.subject, space: c.space}
			if err := home.checkAdopter(p.Prefix); err != nil {
				return err
			}
		}
		if claims[p.Home] == nil {
			theirs, err := home.claimed()
			if err != nil {
				return err
			}
			claims[p.Home] = theirs
		}
		// A region that has handed the names over no longer exports their records.
		at := claims[p.Home].Home(max(p.Prefix, c.subject.Name))
		if at.From != 0 && at.Home != home.alias {
			return home.hidden(fault.Unavailable, "it has followed an adoption that this region has not followed yet")
		}
		// The home may have lost the names and got them back, and a healing region follows neither step.
		if _, healing := c.t.peers.HealingSince(); healing && at.From != 0 && at.State != 0 && !c.subject.Complete {
			return c.hidden(fault.Unavailable, "this region is fenced while it recovers its placements and records")
		}
	}
	return nil
}

// checkAdopter fails if the records that the check's region has adopted are hidden or missing here.
func (c *sessionCheck) checkAdopter(prefix string) error {
	if err := c.loadPeer(); err != nil {
		return err
	}
	if c.removed {
		return c.hidden(fault.Conflict, "it has adopted the records, and is no longer a peer")
	}
	adoption, err := storedAdoption(c.rows, c.space, prefix)
	if err != nil {
		return err
	}
	for _, ch := range c.channels { // a restored region can have the placement before the records
		sequence, named := adoption.GetSequences()[ch.ID]
		complete := record.FeedPosition{Incarnation: adoption.GetIncarnation(), Sequence: sequence}
		if named && ch.MayHave(c.t.here.Identity.RegionID) && complete.After(ch.state.Position) {
			return c.hidden(fault.Unavailable, "the records that it has adopted have not arrived yet")
		}
	}
	return c.checkShown()
}

// checkLeftovers fails while this region, as the former home, has yet to set aside a record of the
// subject. The new home may have deleted it.
func (c *sessionCheck) checkLeftovers(p record.Placement) error {
	s := &c.subject
	names := record.Range{Shard: record.ShardData, Tenant: s.Tenant, Namespace: s.Namespace, Kind: s.Kind, From: s.Name, To: s.Name + "\x00"}
	if s.List {
		names.From = max(s.Name, p.Prefix) // one is a prefix of the other
		names.To = record.PrefixEnd(names.From)
	}
	return state.EachHead(c.rows, names, func(rec *record.Record) error {
		if rec.Origin != (record.Origin{}) || c.space.Home(rec.Key.Name).Prefix != p.Prefix {
			return nil
		}
		if _, listed, err := state.Get(c.rows, record.SupersededKey(rec.Key, rec.ModifyRevision), 0); err != nil || listed && state.Retainable(s.Kind) {
			return err
		}
		return c.hidden(fault.Unavailable, "this region still has its own records from before an adoption")
	})
}
