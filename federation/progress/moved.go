package progress

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// checkKept fails if a write was lost after the first of some adoptions had taken it over.
func (c *sessionCheck) checkKept(steps []*pb.AdoptionStep) error {
	for i, step := range steps {
		home := &sessionCheck{t: c.t, rows: c.rows, subject: c.subject}
		copy(home.write.Region[:], step.GetHome())
		if _, _, known, err := state.FindRegion(c.rows, home.write.Region); err != nil {
			return err
		} else if !known && !home.own() {
			continue
		}
		if err := home.load(); err != nil {
			return err
		}
		records, described, err := home.incarnations()
		if err != nil {
			return err
		}
		lacking := false
		kept := home.inChannels(c.subject.Kind.Row().Class, func(channel uint32) bool {
			at := step.GetAdopted()[local.AdopterChannel|channel]
			if at == nil { // the adoption has not finished, or the channel is newer
				return true
			}
			home.write.Incarnation, home.write.Revision = at.GetIncarnation(), at.GetRevision()
			has := records <= at.GetIncarnation() || home.recovered(channel)
			if i+1 < len(steps) {
				has = home.adoptedFrom(steps[i+1], channel)
			}
			lacking = lacking || !has
			return has
		})
		switch {
		case kept || !lacking:
		case described < records:
			return c.stillHealing("was replaced as the home by a region that is recovering")
		default:
			return c.lost("was replaced as the home by a region that later lost adopted records")
		}
	}
	return nil
}

// incarnations returns the incarnations of the subject's records and of the region's document.
func (c *sessionCheck) incarnations() (records, described uint64, err error) {
	if c.own() {
		row, _, err := state.ReadFederation(c.rows)
		return row.Incarnation, row.Incarnation, err
	}
	for _, ch := range c.channels {
		if ch.Class == record.ClassControl {
			described = max(described, ch.state.Position.Incarnation)
		}
		if ch.Class == c.subject.Kind.Row().Class {
			records = max(records, ch.state.Position.Incarnation)
		}
	}
	return records, described, nil
}

// checkMoved fails if the write changed a record of the subject that has since got another home
// without an adoption.
func (c *sessionCheck) checkMoved() error {
	moved := func(p record.Placement) bool {
		return p.Home != c.alias && (c.later || p.From != c.alias && !slices.Contains(c.adoptedPrefixes, p.Prefix))
	}
	if c.own() || c.subject.Complete || c.write.System || !slices.ContainsFunc(c.subject.placements(c.space), moved) {
		return nil
	}
	err := c.eachWritten(func(k record.FeedKey) error {
		switch {
		case k.Tenant != c.tenant || !moved(c.space.Home(k.Name)):
			return nil
		case c.later:
			return c.hidden(fault.Unavailable, "the two regions disagree about the home")
		}
		return c.lost("was replaced as the home without an adoption")
	})
	if err != nil {
		return err
	}
	return c.checkFollowed()
}

// checkFollowed fails if the write's region has been the home of the subject, and has passed it on with the write,
// in steps that this region has missed. A snapshot of that region then has no trace of the write.
func (c *sessionCheck) checkFollowed() error {
	claims, err := c.claimed()
	if err != nil {
		return err
	}
	for _, p := range c.subject.placements(claims) {
		theirs, err := adoptionIn(c.rows, c.alias, fmt.Sprintf("%x/%s/%s", c.tenant, c.space.Namespace, p.Prefix))
		if err != nil {
			return err
		}
		ours, err := adoptionSteps(c.rows, c.space, c.space.Home(max(p.Prefix, c.subject.Name)).Prefix)
		if err != nil {
			return err
		}
		for _, step := range theirs.GetSteps() {
			missed := len(ours) == 0 || step.GetTime() > ours[len(ours)-1].GetTime()
			if missed && step.GetKind() != pb.AdoptionStep_KIND_UNSPECIFIED && bytes.Equal(step.GetFrom(), c.write.Region[:]) && c.adoptedBy(step) {
				return c.hidden(fault.Unavailable, "it has passed the records on in a move that this region has not followed yet")
			}
		}
	}
	return nil
}

// followWithin is how long a read waits for this region to follow a move.
const followWithin = 30 * time.Second

// moving reports whether a move explains a disagreement about the subject's home, which then ends by itself.
func (c *sessionCheck) moving() bool {
	regions, err := state.Regions(c.rows)
	if _, healing := c.t.peers.HealingSince(); healing || err != nil {
		return false
	}
	tracked := func(p record.Placement) bool { return p.State != 0 }
	return slices.ContainsFunc(c.subject.placements(c.space), func(p record.Placement) bool {
		if tracked(p) || p.Home == state.AliasSelf {
			return tracked(p)
		}
		home := &sessionCheck{t: c.t, rows: c.rows, write: Write{Region: regions[p.Home-1].ID}, subject: c.subject, space: c.space}
		if home.loadPeer() != nil {
			return false
		}
		theirs, err := home.claimed()
		return err == nil && slices.ContainsFunc(c.subject.placements(theirs), tracked)
	})
}
