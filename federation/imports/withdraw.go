package imports

import (
	"context"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A region that was removed from the audience of a channel is no longer offered it. But offers are also missing while the home is down or not ready.
// So this region asks about channels that it has and is not offered. It deletes their records only for a document of the channel that the home
// signed, that is newer than the one here and does not have this region in its audience. The home or a relay sends it. Until then the
// records stay and grow old.

// askKept asks the peer about channels that are here and that it does not offer, and withdraws those that this region may no longer have.
func (c *connection) askKept(ctx context.Context, calls *rpc.Caller, offers []feed.Offer) error {
	asked, err := c.unoffered(offers)
	if err != nil || len(asked) == 0 {
		return err
	}
	var question []byte
	for _, h := range asked {
		question = feed.AppendHeld(question, h)
	}
	answer, err := calls.Call(ctx, rpc.Kept, question)
	for err == nil && len(answer) > 0 {
		document, rest, ok := feed.CutSized(answer)
		if !ok {
			return fault.New(fault.Invalid, "a peer sent malformed documents")
		}
		err = c.withdraw(ctx, asked, document)
		answer = rest
	}
	return err
}

// unoffered lists the channels that are here and missing in the offers: those of the peer, and those of regions that do not send them directly.
func (c *connection) unoffered(offers []feed.Offer) (all []feed.Held, err error) {
	up := c.u.all
	offered := map[feed.ChannelID]bool{}
	for i := range offers {
		if head, err := record.DecodeFeedHead(offers[i].Head); err == nil {
			offered[feed.ChannelID{Region: head.Region, Channel: head.Channel}] = true
		}
	}
	peers, _ := up.peers.List()
	err = up.here.Read(func(r state.Reader) error {
		for _, p := range peers {
			if p.ID != c.u.Peer.ID && up.routes.direct(p.ID) {
				continue
			}
			if err := up.EachHeld(r, p.Alias, func(channel uint32, doc *record.Channel) {
				if name := (feed.ChannelID{Region: p.ID, Channel: channel}); !offered[name] && len(all) < feed.MaxHeld {
					all = append(all, feed.Held{Name: name, Generation: doc.Generation})
				}
			}); err != nil {
				return err
			}
		}
		return nil
	})
	return all, err
}

// EachHeld calls fn with the channels of a region that are here and have this region in their audience, by their last known document.
func (l *Uplinks) EachHeld(r state.Reader, alias uint32, fn func(channel uint32, doc *record.Channel)) error {
	return state.EachFeedState(r, alias, func(channel uint32, s *record.FeedState) error {
		if doc, err := record.DecodeChannelDocument(s.Document); err == nil && doc.Channel.MayHave(l.here.Identity.RegionID) {
			fn(channel, &doc.Channel)
		}
		return nil
	})
}

// withdraw marks a channel as withdrawn if the document proves it. The next backfill deletes its records.
func (c *connection) withdraw(ctx context.Context, asked []feed.Held, document []byte) error {
	up := c.u.all
	doc, err := record.DecodeChannelDocument(document)
	if err != nil || doc.Channel.MayHave(up.here.Identity.RegionID) || !up.peers.Signed(doc.Region, doc.Signed(), doc.Signature) {
		return nil // not signed by its home, or this region is still in the audience
	}
	if doc.Channel.Suspends(up.here.Identity.RegionID) {
		return nil // the home has removed this region, which keeps its copies so that it can adopt them
	}
	name := feed.ChannelID{Region: doc.Region, Channel: doc.Channel.ID}
	for _, h := range asked {
		if h.Name != name || doc.Channel.Generation <= h.Generation {
			continue
		}
		_, err := up.here.Propose(ctx, record.Op{Type: record.OpWithdraw, Withdraw: &record.Withdraw{
			RegionID: doc.Region, Channel: doc.Channel.ID, Document: document,
		}})
		if err != nil {
			if local.TooLate(err) {
				return nil // another link brought the document first
			}
			return err
		}
		up.ages.Forget(func(n feed.ChannelID) bool { return n == name })
		c.u.backlog(name, false)
		up.here.Log.Warn("the home region withdrew a channel from this region; removing the local copy", "region", up.peers.Name(name.Region),
			"channel", name.Channel, "class", doc.Channel.Class.Name())
	}
	return nil
}
