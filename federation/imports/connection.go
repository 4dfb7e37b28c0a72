package imports

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/federation/rpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// connection is one connection of an uplink.
type connection struct {
	u     *Uplink
	conn  *link.Conn
	group *errgroup.Group
	ctx   context.Context

	judged map[feed.ChannelID]verifiedOffer // the last offer of each channel with valid signatures
	asked  int                              // number of questions for offers

	mu      sync.Mutex
	streams map[link.Class]*importStream
}

// verifiedOffer is an offer and the feed key that has signed it.
type verifiedOffer struct {
	feed.Offer
	key []byte
}

// follow asks the peer periodically which channels it offers, and starts to import those that shall come from it.
func (c *connection) follow(ctx context.Context, calls *rpc.Caller) error {
	up := c.u.all
	for {
		wanted := up.routes.wants() // before the question: a channel may stall while the answer is processed
		answer, err := c.askOffers(ctx, calls)
		if err != nil {
			return err
		}
		offers, err := feed.DecodeOffers(answer)
		if err != nil {
			return err
		}
		c.expect(offers)
		for i := range offers {
			if err := c.consider(ctx, &offers[i]); err != nil {
				return err
			}
		}
		if err := c.withheld(offers); err != nil {
			return err
		}
		if err := c.show(ctx, calls, offers); err != nil {
			return err
		}
		if err := c.askKept(ctx, calls, offers); err != nil {
			return err
		}
		if err := c.askLeader(ctx, calls); err != nil {
			return err
		}
		if err := up.untilOffers(ctx, wanted); err != nil {
			return err
		}
	}
}

// askOffers asks for the peer's clock and offers at the same time, since a new connection imports nothing until the answer is here.
func (c *connection) askOffers(ctx context.Context, calls *rpc.Caller) (answer []byte, err error) {
	var g errgroup.Group
	g.Go(func() error { return calls.AskClock(ctx) })
	g.Go(func() (err error) {
		answer, err = calls.Call(ctx, rpc.Offers, c.wish())
		return err
	})
	return answer, g.Wait()
}

// withheld updates the ages for channels that the peer has but does not offer. A channel that this region may not have, or of which it has nothing,
// no longer counts for the age of the peer. Other channels do and grow old: the peer may have restarted from data that is older than the channel.
// If the peer offers no channel at all it is fenced or not ready, and nothing changes.
func (c *connection) withheld(offers []feed.Offer) error {
	up, p := c.u.all, c.u.Peer
	offered := feed.OfferedBy(p.ID, offers)
	if len(offered) == 0 {
		return nil
	}
	var unoffered []feed.ChannelID
	if err := up.here.Read(func(r state.Reader) error {
		return up.EachHeld(r, p.Alias, func(channel uint32, _ *record.Channel) {
			if !offered[channel] {
				unoffered = append(unoffered, feed.ChannelID{Region: p.ID, Channel: channel})
			}
		})
	}); err != nil {
		return err
	}
	up.ages.Expect(unoffered...)
	up.ages.Forget(func(n feed.ChannelID) bool {
		return n.Region == p.ID && !offered[n.Channel] && !slices.Contains(unoffered, n)
	})
	return nil
}

// wish says which relayed channels the peer shall offer: those of regions that do not send them to this one directly, and those in a newer
// incarnation than this region knows. In addition it asks for all channels of one further region in turn. That detects clones: this region may be
// connected to one clone and the peer to the other, both in the same incarnation.
func (c *connection) wish() []byte {
	wish := feed.NewWish()
	peers, _ := c.u.all.peers.List()
	c.asked++
	for i, p := range peers {
		if p.ID != c.u.Peer.ID {
			r := c.u.all.routes
			wish = feed.AppendWish(wish, p.ID, r.incarnation(p.ID), !r.direct(p.ID) || i == c.asked%len(peers))
		}
	}
	return wish
}

// expect makes the offered channels count for the ages of their regions before they are imported.
func (c *connection) expect(offers []feed.Offer) {
	var names []feed.ChannelID
	for i := range offers {
		if name, ok := c.counts(&offers[i]); ok {
			names = append(names, name)
		}
	}
	c.u.all.ages.Expect(names...)
}

// counts returns the channel of an offer, and whether it belongs to a peer and has valid signatures.
func (c *connection) counts(o *feed.Offer) (feed.ChannelID, bool) {
	head, err := record.DecodeFeedHead(o.Head)
	if err != nil || head.Region == c.u.all.here.Identity.RegionID || c.u.all.peers.Find(head.Region) == nil {
		return feed.ChannelID{}, false
	}
	name := feed.ChannelID{Region: head.Region, Channel: head.Channel}
	doc, err := record.DecodeChannelDocument(o.Document)
	return name, err == nil && c.wanted(doc.Channel.Class) && c.genuine(name, o, &head, &doc)
}

// wanted reports whether this region imports the channels of a class. A group serves no instances.
func (c *connection) wanted(class record.Class) bool {
	return c.u.all.here.Identity.Group == nil || class != record.ClassEndpoints && class != record.ClassSummaries
}

// consider processes one offer. An offered channel of this region itself may prove that this region lost data. Another one is imported from this
// peer if routes allow it.
func (c *connection) consider(ctx context.Context, o *feed.Offer) error {
	up := c.u.all
	head, err := record.DecodeFeedHead(o.Head)
	if err != nil {
		return err
	}
	if head.Region == up.here.Identity.RegionID {
		up.cfg.Judge(ctx, o.Head)
		return nil
	}
	home := up.peers.Find(head.Region)
	doc, err := record.DecodeChannelDocument(o.Document)
	name := feed.ChannelID{Region: head.Region, Channel: head.Channel}
	if home == nil || err != nil || !c.wanted(doc.Channel.Class) || !c.genuine(name, o, &head, &doc) {
		return nil // of a region that is no peer, or with an invalid signature
	}
	if err := c.contradict(name, o, &head); err != nil {
		return err
	}
	up.routes.head(name, head.Position, o.Head)
	c.u.watch(name)
	claim, ok := up.routes.claim(name, c.u.Peer.ID, head.Position, up.here.Tuning.RelayAfter, time.Now())
	if !ok {
		return nil
	}
	in, err := c.stream(classOf(doc.Channel.Class))
	if err != nil {
		return err
	}
	up.ages.SetClass(name, doc.Channel.Class)
	p := newPuller(c.u, in, name, claim)
	in.add(name, p)
	c.group.Go(func() error {
		defer claim.release()
		defer in.remove(name, p)
		return p.run(claim.context(c.ctx))
	})
	return nil
}

// genuine verifies the signatures of an offer. It remembers valid ones and does not verify them again.
func (c *connection) genuine(name feed.ChannelID, o *feed.Offer, head *record.FeedHead, doc *record.ChannelDocument) bool {
	last, home := c.judged[name], c.u.all.peers.Find(name.Region)
	if home == nil {
		return false
	}
	if key := home.Doc.GetFeedKey(); !bytes.Equal(last.key, key) {
		last = verifiedOffer{key: key}
	}
	verify := c.u.all.peers.Signed
	if !bytes.Equal(last.Document, o.Document) {
		if doc.Region != name.Region || doc.Channel.ID != name.Channel || !verify(doc.Region, doc.Signed(), doc.Signature) {
			return false
		}
		last.Document = bytes.Clone(o.Document)
	}
	if !bytes.Equal(last.Head, o.Head) {
		if !verify(head.Region, head.Signed(), head.Signature) {
			return false
		}
		last.Head = bytes.Clone(o.Head)
	}
	c.judged[name] = last
	return true
}

// classOf returns the stream class of a channel class. Classes of later versions use the streams of config.
func classOf(c record.Class) link.Class {
	if c >= record.ClassControl && c <= record.ClassSummaries {
		return link.Class(c)
	}
	return link.ClassConfig
}

// askLeader asks for the address of the peer's leader and lets the link prefer it. Every server of the peer can serve, but followers learn of a
// commit one message later than the leader.
func (c *connection) askLeader(ctx context.Context, calls *rpc.Caller) error {
	if own := c.u.all.hostedAt(c.u.all.peers.Find(c.u.Peer.ID)); own != "" {
		c.u.link.Prefer(own)
		return nil
	}
	address, err := calls.Call(ctx, rpc.Leader, nil)
	if err == nil {
		c.u.link.Prefer(string(address))
	}
	return err
}
