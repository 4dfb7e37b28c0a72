package progress

import (
	"bytes"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Write is an acknowledged write, as its session token names it.
type Write struct {
	Region [16]byte
	// Incarnation is the result of TokenIncarnation in that region.
	Incarnation, Revision uint64
	// System is set for a revision of the system shard.
	System bool
	// Unreached is set for a write of this region whose revision a linearizable read has not reached.
	Unreached bool
}

// sessionCheck decides from one snapshot whether a read shows a write. A token does not name the
// records that were written, so the check assumes that they are the ones being read.
type sessionCheck struct {
	t       *Tracker
	rows    state.Reader
	write   Write
	subject Subject
	classes []record.Class

	// These fields describe the region that acknowledged the write.
	alias    uint32
	removed  bool
	channels []sessionChannel
	doc      *pb.Region // read on demand
	// space is the namespace of the subject, or nil if it is not federated. tenant is the ID of its
	// tenant in the region of the write, or zero if there is no link.
	space  *record.FederatedNamespace
	tenant [16]byte
	// adoptedPrefixes are the placements that were adopted from that region. Each of handovers starts
	// with an adoption that included the write.
	adoptedPrefixes []string
	handovers       [][]*pb.AdoptionStep
	// later is set if the write came after the last adoption from its region, which may have adopted
	// the names back since.
	later bool
}

type sessionChannel struct {
	record.Channel
	state record.FeedState // only of an imported channel
}

func (ch sessionChannel) unsettled() bool { return ch.state.Backfilling || ch.state.Deferred }

func (c *sessionCheck) own() bool { return c.write.Region == c.t.here.Identity.RegionID }

func (c *sessionCheck) visible() (bool, error) {
	if err := c.load(); err != nil {
		return false, err
	}
	if c.write.Incarnation&healingBit != 0 {
		if current, err := c.resolveHealing(); err != nil || current {
			return current, err
		}
	}
	adopted, err := c.checkAdoptions()
	if err != nil {
		return false, err
	}
	if err := c.checkHomes(adopted); err != nil {
		return false, err
	}
	for _, steps := range c.handovers {
		if err := c.checkKept(steps); err != nil {
			return false, err
		}
	}
	if adopted {
		if settled, err := c.homesSettled(); err != nil || !settled {
			return false, err
		}
		c.classes = slices.DeleteFunc(slices.Clone(c.classes), func(class record.Class) bool { return class == c.subject.Kind.Row().Class && !c.later })
	}
	switch {
	case len(c.classes) == 0 && (adopted || !c.own()):
		return true, c.checkMoved()
	case c.own():
		return true, c.checkOwn()
	case c.removed:
		return false, c.lost("is no longer a peer")
	}
	if arrived, err := c.arrived(); err != nil || !arrived {
		return false, err
	}
	if err := c.checkShown(); err != nil {
		return false, err
	}
	return true, c.checkMoved()
}

func (c *sessionCheck) load() (err error) {
	if c.subject.Kind != 0 {
		space, found, err := state.ReadFederated(c.rows, c.subject.Tenant, c.subject.Namespace)
		if err != nil {
			return err
		}
		if found {
			c.space = space
		}
	}
	if !c.own() {
		return c.loadPeer()
	}
	if c.alias = state.AliasSelf; c.space != nil {
		c.tenant = c.space.Tenant
	}
	docs, err := state.Channels(c.rows)
	for _, doc := range docs {
		c.channels = append(c.channels, sessionChannel{Channel: doc})
	}
	return err
}

func (c *sessionCheck) loadPeer() error {
	alias, region, found, err := state.FindRegion(c.rows, c.write.Region)
	if err != nil {
		return err
	}
	if !found { // not-found would say that the record does not exist
		return fault.New(fault.Compacted, "unknown region id %x: the write of the session is lost or not replicated here", c.write.Region).WithHint(withoutToken)
	}
	c.alias, c.removed = alias, region.Removed
	links, err := state.Links(c.rows, alias)
	if err != nil {
		return err
	}
	for _, l := range links {
		if l.Tenant == c.subject.Tenant {
			c.tenant = l.Remote
		}
	}
	return state.EachFeedState(c.rows, alias, func(_ uint32, s *record.FeedState) error {
		if doc, err := record.DecodeChannelDocument(s.Document); err == nil { // otherwise, its first snapshot has not arrived
			c.channels = append(c.channels, sessionChannel{doc.Channel, *s})
		}
		return nil
	})
}

// document returns the document of the write's region. One that cannot be read proves nothing.
func (c *sessionCheck) document() *pb.Region {
	if c.doc == nil {
		c.doc = &pb.Region{}
		rec, _, err := state.Get(c.rows, record.Key{Kind: record.KindRegion, Scope: c.alias, Name: hex.EncodeToString(c.write.Region[:])}, 0)
		if err != nil || proto.Unmarshal(rec.Value, c.doc) != nil {
			c.doc.Reset()
		}
	}
	return c.doc
}

const withoutToken = "read without the token, and continue with the token from your next write; `supercluster federation superseded` lists the records that were set aside"

func (c *sessionCheck) lost(cause string) error {
	return fault.New(fault.Compacted, "region %q %s: the write at revision %d may have been lost", c.t.peers.Name(c.write.Region), cause, c.write.Revision).
		WithHint(withoutToken)
}

const restored = "was restored or rebuilt after the token was issued"

// recovered reports whether the region kept the write when it left the write's incarnation, if
// the write went into a channel. Channel 0 stands for records that are in no channel.
func (c *sessionCheck) recovered(channel uint32) bool {
	return !c.write.System && slices.ContainsFunc(c.document().GetRecovered(), func(e *pb.RecoveredIncarnation) bool {
		return e.GetIncarnation() == c.write.Incarnation && c.write.Revision <= max(e.GetRevision(), e.GetChannels()[channel])
	})
}

// inChannels reports whether a condition holds for a channel that carries the whole subject, or for
// all channels of the class that carry a part of it.
func (c *sessionCheck) inChannels(class record.Class, holds func(channel uint32) bool) bool {
	some, all := false, true
	for _, ch := range c.channels {
		if part, whole := c.selects(ch.Selector); ch.Class == class && part {
			ok := holds(ch.ID)
			if ok && whole {
				return true
			}
			some, all = true, all && ok
		}
	}
	return some && all
}

func (c *sessionCheck) checkOwn() error {
	row, _, err := state.ReadFederation(c.rows)
	switch w := c.write; {
	case err != nil || w.Incarnation == 0 && !w.Unreached: // written before the region was federated
		return err
	case row.Fence == record.FenceHealing:
		// The revision proves nothing here, because new writes reuse the numbers of the lost ones.
		if !w.System && w.Incarnation == row.Incarnation && c.t.BackupRevision != nil && w.Revision <= c.t.BackupRevision(c.rows, &row) {
			return nil
		}
		return c.stillHealing("is fenced while it recovers from its peers")
	case w.Incarnation == row.Incarnation && !w.Unreached:
		return nil
	case w.Incarnation < row.Incarnation && (c.recovered(0) || c.space != nil && c.inChannels(c.subject.Kind.Row().Class, c.recovered)):
		return nil
	}
	return c.lost(restored)
}

func (c *sessionCheck) stillHealing(cause string) error {
	return fault.New(fault.Unavailable, "region %q %s: the write at revision %d may have been lost", c.t.peers.Name(c.write.Region), cause, c.write.Revision).
		WithHint("retry after the recovery, or read without the token; `supercluster federation status` in that region shows the progress")
}

// arrived reports whether the imported channels of all classes contain the write.
func (c *sessionCheck) arrived() (bool, error) {
	var newest, described uint64 // the incarnations of the records and of the region's document
	for _, class := range c.classes {
		if !slices.ContainsFunc(c.channels, func(ch sessionChannel) bool { return ch.Class == class }) {
			return false, nil
		}
	}
	for _, ch := range c.channels {
		at := ch.state.Position
		if ch.Class == record.ClassControl {
			described = max(described, at.Incarnation)
		}
		if !slices.Contains(c.classes, ch.Class) || !ch.MayHave(c.t.here.Identity.RegionID) {
			continue
		}
		revision := max(ch.state.Revision, c.t.Ages.revision(feed.ChannelID{Region: c.write.Region, Channel: ch.ID}, at))
		if changing, err := c.changing(&ch); err != nil || changing || c.write.after(at.Incarnation, revision) {
			return false, err
		}
		newest = max(newest, at.Incarnation)
	}
	if newest <= c.write.Incarnation {
		return true, nil
	}
	if described < newest {
		return false, nil
	}
	for _, class := range c.classes {
		if (c.subject.Kind == 0 || class == c.subject.Kind.Row().Class || class == record.ClassEndpoints) && !c.inChannels(class, c.recovered) {
			return false, c.lost(restored)
		}
	}
	return true, nil
}

// changing reports whether the records that are shown can differ from the position of a channel:
// during a remap, with deferred copies, or while the snapshot of another incarnation replaces them.
func (c *sessionCheck) changing(ch *sessionChannel) (bool, error) {
	resync, found, err := state.ReadResync(c.rows, c.alias, ch.ID)
	if err != nil || !found {
		return ch.unsettled(), err
	}
	target, err := record.DecodeFeedHead(resync.Target)
	return ch.unsettled() || target.Position.Incarnation != ch.state.Position.Incarnation, err
}

func (w Write) after(incarnation, revision uint64) bool {
	return w.Incarnation > incarnation || w.Incarnation == incarnation && w.Revision > revision
}

// checkAdoptions fails if a part of the subject was adopted without the write. It returns true if
// the write's region has lost the subject to adoptions, so that its own state no longer matters.
func (c *sessionCheck) checkAdoptions() (adopted bool, err error) {
	home := false
	for _, p := range c.subject.placements(c.space) {
		if home = home || p.Home == c.alias; !hasSteps(p) || c.subject.Complete {
			continue
		}
		steps, err := adoptionSteps(c.rows, c.space, p.Prefix)
		if err != nil {
			return false, err
		}
		for i, step := range steps {
			if !bytes.Equal(step.GetFrom(), c.write.Region[:]) {
				continue
			}
			adopted, c.adoptedPrefixes = true, append(c.adoptedPrefixes, p.Prefix)
			if c.adoptedBy(step) {
				c.handovers = append(c.handovers, steps[i:])
			} else if !c.writtenAfter(step, p.Home == c.alias) {
				return false, c.lost("was replaced as the home before the write was known to be replicated")
			} else if !slices.ContainsFunc(steps[i+1:], func(s *pb.AdoptionStep) bool { return bytes.Equal(s.GetFrom(), step.GetFrom()) }) {
				c.later = true
			}
		}
	}
	return adopted && !home, nil
}

func (c *sessionCheck) adoptedBy(step *pb.AdoptionStep) bool {
	return c.inChannels(c.subject.Kind.Row().Class, func(channel uint32) bool { return c.adoptedFrom(step, channel) })
}

func (c *sessionCheck) adoptedFrom(step *pb.AdoptionStep, channel uint32) bool {
	at := step.GetAdopted()[channel]
	return !c.write.after(at.GetIncarnation(), at.GetRevision()) && (at.GetIncarnation() == c.write.Incarnation || c.recovered(channel))
}

// writtenAfter reports whether the region had followed an adoption before it accepted the write,
// which therefore was not lost to it. Without the milestone, the region has not followed yet, unless
// it is the home again or its release publishes no milestones.
func (c *sessionCheck) writtenAfter(step *pb.AdoptionStep, homeAgain bool) bool {
	if step.GetKind() == pb.AdoptionStep_KIND_MOVE { // the region accepted no write between its release and following
		for channel, at := range step.GetAdopted() {
			if channel&local.AdopterChannel == 0 && at.GetIncarnation() == c.write.Incarnation { // a restore can forget a release
				return c.write.Revision > at.GetRevision()
			}
		}
		if len(step.GetAdopted()) == 0 {
			return true // it has taken the placement back from a lost target
		}
	}
	if m := milestone(c.document(), adoptionEvent(step)); m != nil {
		return c.write.after(m.GetIncarnation(), m.GetRevision())
	}
	if homeAgain || c.own() || c.removed || c.tenant == [16]byte{} || c.document().GetSetup() != nil {
		return homeAgain
	}
	disputed, err := c.disputed()
	return err == nil && !disputed
}

// homesSettled reports whether the records of the subject's homes have replaced the former home's.
func (c *sessionCheck) homesSettled() (settled bool, err error) {
	settled = !slices.ContainsFunc(c.channels, sessionChannel.unsettled)
	for _, p := range c.subject.placements(c.space) {
		if err == nil && p.Home != state.AliasSelf {
			err = state.EachFeedState(c.rows, p.Home, func(_ uint32, s *record.FeedState) error {
				settled = settled && !s.Backfilling && !s.Deferred
				return nil
			})
		}
	}
	return settled, err
}
