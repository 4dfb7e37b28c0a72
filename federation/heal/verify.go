package heal

import (
	"context"
	"encoding/hex"
	"fmt"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/imports"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Verifier compares the imported channels with their sources.
type Verifier struct {
	here  *local.Region
	peers *peering.Registry
	links *imports.Uplinks
	// verifying is a semaphore for one Verify at a time.
	verifying chan struct{}
	// comparing limits Verify to reading one channel at a time.
	comparing sync.Mutex
}

// NewVerifier returns a Verifier.
func NewVerifier(here *local.Region, peers *peering.Registry, links *imports.Uplinks) *Verifier {
	return &Verifier{here: here, peers: peers, links: links, verifying: make(chan struct{}, 1)}
}

// Verify compares three digests of each imported channel at the same position: the one that its home signed, the one that the store keeps, and that of the
// records themselves. It reads all imported records and every reader may call it, so only one runs at a time. A timeout of 0 means 10 s.
func (f *Verifier) Verify(ctx context.Context, timeout time.Duration) (*pb.VerifyResponse, error) {
	if timeout <= 0 {
		timeout = rpc.Timeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case f.verifying <- struct{}{}:
		defer func() { <-f.verifying }()
	case <-ctx.Done():
		return nil, fault.Wrap(fault.Busy, ctx.Err(), "another verification is running on this node").WithHint("try again in a moment")
	}
	select {
	case <-f.peers.Known():
	case <-ctx.Done(): // the peers are not loaded yet; that does not mean that there are none
		return nil, fault.Wrap(fault.Unavailable, ctx.Err(), "this node has not loaded the list of regions yet").WithHint("try again in a moment")
	}
	out := &pb.VerifyResponse{Equal: true}
	if _, healing := f.peers.HealingSince(); healing { // it may not even know all of its peers yet
		self, _ := f.peers.Self()
		out.Equal, out.Results = false, []*pb.VerifyResult{{
			Region: f.peers.Name(self), Problem: "this region is still recovering its records from its peers; see `supercluster federation status`",
		}}
	}
	for _, results := range f.verifyPeers(ctx) {
		for _, r := range results {
			out.Equal = out.Equal && r.GetEqual()
		}
		out.Results = append(out.Results, results...)
	}
	return out, nil
}

// verifyPeers returns the results of each peer. It waits for the peers concurrently, so one that is silent or ahead does not use up the time of the others.
func (f *Verifier) verifyPeers(ctx context.Context) [][]*pb.VerifyResult {
	known, _ := f.peers.List()
	results := make([][]*pb.VerifyResult, len(known))
	var group sync.WaitGroup
	for i, p := range known {
		group.Go(func() { results[i] = f.verifyPeer(ctx, p) })
	}
	group.Wait()
	return results
}

func (f *Verifier) verifyPeer(ctx context.Context, p *peering.Peer) []*pb.VerifyResult {
	fail := func(problem string) []*pb.VerifyResult {
		return []*pb.VerifyResult{{Region: f.peers.Name(p.ID), Problem: problem}}
	}
	body, err := f.links.Ask(ctx, p.ID, rpc.Offers, nil)
	if err != nil {
		return fail("the region is unreachable: " + err.Error())
	}
	offers, err := feed.DecodeOffers(body)
	if err != nil {
		return fail(err.Error())
	}
	var results []*pb.VerifyResult
	for i := range offers {
		head, err := record.DecodeFeedHead(offers[i].Head)
		doc, err2 := record.DecodeChannelDocument(offers[i].Document)
		if err != nil || err2 != nil || head.Region != p.ID || !f.peers.Signed(p.ID, head.Signed(), head.Signature) {
			continue // a relayed channel; its home is asked as well
		}
		results = append(results, f.verifyChannel(ctx, p, &head, &doc.Channel))
	}
	if len(results) == 0 {
		return fail("the region does not offer any channel to this region; check its `supercluster federation status` for a fence")
	}
	return append(results, f.verifyUnoffered(p, feed.OfferedBy(p.ID, offers))...)
}

// verifyUnoffered reports the channels of a peer that are here and that the peer does not offer, although this region is in their audience. They are no longer
// updated.
func (f *Verifier) verifyUnoffered(p *peering.Peer, offered map[uint32]bool) (results []*pb.VerifyResult) {
	err := f.here.Read(func(r state.Reader) error {
		return f.links.EachHeld(r, p.Alias, func(channel uint32, doc *record.Channel) {
			if !offered[channel] {
				results = append(results, &pb.VerifyResult{
					Region: f.peers.Name(p.ID), Channel: channel, Class: doc.Class.Name(), Problem: unofferedProblem(doc),
				})
			}
		})
	})
	if err != nil {
		return []*pb.VerifyResult{{Region: f.peers.Name(p.ID), Problem: err.Error()}}
	}
	return results
}

func unofferedProblem(doc *record.Channel) string {
	return fmt.Sprintf("the home region does not offer channel %q: if the channel was just withdrawn, verify again in a moment; otherwise the home started from data "+
		"older than the channel (check `supercluster federation status` there): recreate it there with `supercluster federation channel put %s --class %s`",
		doc.Name, doc.Name, doc.Class.Name())
}

func (f *Verifier) verifyChannel(ctx context.Context, p *peering.Peer, head *record.FeedHead, doc *record.Channel) *pb.VerifyResult {
	out := &pb.VerifyResult{Region: f.peers.Name(p.ID), Channel: doc.ID, Class: doc.Class.Name(), Sequence: head.Position.Sequence}
	for {
		changed := f.here.Store.Changed()
		done := false
		f.comparing.Lock()
		err := f.here.Read(func(r state.Reader) (err error) {
			done, err = f.compareChannel(r, p, head, out)
			return err
		})
		f.comparing.Unlock()
		if err != nil {
			out.Problem = err.Error()
			return out
		}
		if done {
			return out
		}
		if !lifecycle.Await(ctx, changed) {
			out.Problem = "the channel did not catch up with its home in time"
			return out
		}
	}
}

// compareChannel compares a channel with the head of its home. It is false while the channel has not reached that position.
func (f *Verifier) compareChannel(r state.Reader, p *peering.Peer, head *record.FeedHead, out *pb.VerifyResult) (bool, error) {
	s, _, err := state.FeedStateOf(r, p.Alias, head.Channel)
	if err != nil {
		return false, err
	}
	if head.Position.After(s.Position) {
		return false, nil
	}
	if _, resync, err := state.ReadResync(r, p.Alias, head.Channel); err != nil || resync {
		return false, err
	}
	digest, known, err := state.FeedDigestAt(r, p.Alias, head.Channel, &s, head.Position)
	if err != nil {
		return false, err
	}
	content, records, err := contentDigest(r, p.Alias, head.Channel)
	if err != nil {
		return false, err
	}
	out.Records, out.Digest = records, hex.EncodeToString(content[:])
	switch {
	case !known:
		out.Problem = "the channel advanced during the comparison; verify again"
	case digest != head.Digest:
		out.Problem = "the channel's digest does not match the digest signed by its home"
	case content != s.Digest || records != s.Records:
		out.Problem = "the channel's records do not match its digest"
	default:
		out.Equal = true
	}
	return true, nil
}

// contentDigest computes digest and number of a channel's records.
func contentDigest(r state.Reader, alias, channel uint32) (sum record.Digest, records uint64, err error) {
	for from := []byte(nil); ; {
		items, next, err := state.FeedContent(r, alias, channel, from, 1<<20)
		if err != nil {
			return sum, 0, err
		}
		for i := range items {
			sum.Add(record.Element(items[i].Key, items[i].Entry))
		}
		records += uint64(len(items))
		if from = next; next == nil {
			return sum, records, nil
		}
	}
}
