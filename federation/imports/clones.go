package imports

import (
	"context"

	"supercluster/federation/feed"
	"supercluster/federation/rpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Two clones of a region can run at the same time, each connected to other regions. Neither notices the other by itself. So the leader of each region
// sends a peer the heads that the peer signed, according to others, and does not seem to know: those that are newer than its offer, and those that
// contradict what it sent. The peer then finds out that it has a clone or old data.

// contradict stores the head of a relayed offer if it contradicts the imported records of that channel.
func (c *connection) contradict(name feed.ChannelID, o *feed.Offer, head *record.FeedHead) error {
	if name.Region == c.u.Peer.ID {
		return nil // its own channel is compared when it is pulled
	}
	differs := false
	if err := c.u.all.here.Read(func(r state.Reader) (err error) {
		differs, err = state.Contradicts(r, head)
		return err
	}); err != nil || !differs {
		return err
	}
	c.u.all.routes.contradicts(name, head.Position, o.Head)
	return nil
}

// show sends the peer the heads of its own channels that it does not seem to know.
func (c *connection) show(ctx context.Context, calls *rpc.Caller, offers []feed.Offer) error {
	var question []byte
	shown := 0
	for i := range offers {
		head, err := record.DecodeFeedHead(offers[i].Head)
		if err != nil || head.Region != c.u.Peer.ID {
			continue
		}
		for _, proof := range c.u.all.routes.unknownTo(feed.ChannelID{Region: head.Region, Channel: head.Channel}, head.Position) {
			if shown++; shown <= feed.MaxShown {
				question = feed.AppendSized(question, proof)
			}
		}
	}
	if shown == 0 {
		return nil
	}
	_, err := calls.Call(ctx, rpc.Shown, question)
	return err
}
