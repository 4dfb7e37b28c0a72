package federation

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/link"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// importersWithin is how long no peer may import from this region. After a restart or a leader
	// change, a peer needs up to 10 s to notice, and then a pause and an attempt of 5 s each.
	importersWithin = 20 * time.Second
	// rejectedWithin is how long a link may be rejected, as it briefly is while regions join.
	rejectedWithin = 3 * time.Second
)

// contact watches, on the leader, whether the peers can connect to this region and accept it.
type contact struct {
	f *Federation
	// unimportedUntil is the stamp until which this node assumes that no peer imports from the region.
	unimportedUntil atomic.Int64

	mu sync.Mutex
	// imported is the last time at which a peer imported from this region, or none was expected to.
	imported time.Time
	// shown is the newest position of each own channel that a peer has reported, last at shownAt.
	shown   map[uint32]record.FeedPosition
	shownAt time.Time
}

// checkHead handles a head of this region that a peer has.
func (f *Federation) checkHead(ctx context.Context, encoded []byte) {
	f.fence.Judge(ctx, encoded)
	if err := f.peers.CheckFormerKeys(ctx, encoded); err != nil {
		f.here.Log.Debug("cannot check a head against the former keys of this region", "error", err)
	}
	if head, err := record.DecodeFeedHead(encoded); err == nil && head.Region == f.here.Identity.RegionID {
		f.contact.note(&head)
	}
}

func (c *contact) note(head *record.FeedHead) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shownAt = time.Now()
	if before, known := c.shown[head.Channel]; head.Position.After(before) && (known || len(c.shown) < record.MaxChannels) {
		c.shown[head.Channel], c.imported = head.Position, c.shownAt
	}
}

func (c *contact) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.imported = time.Now()
}

// run looks for importers every second until ctx ends.
func (c *contact) run(ctx context.Context) error {
	c.reset()
	for served := uint64(0); lifecycle.Sleep(ctx, time.Second); {
		before := served
		served = c.f.exports.Probes()
		leads, _ := c.f.here.Store.Leads()
		peers, _ := c.f.peers.List()
		if !leads || len(peers) == 0 || served != before || !c.unserved() {
			c.reset()
		}
		if leads && len(peers) > 0 {
			c.announceUnimported(ctx)
		}
	}
	return nil
}

// unserved reports whether the region exports, and no peer seems to import from another of its nodes.
func (c *contact) unserved() (unserved bool) {
	alone := len(c.f.cfg.Addresses()) <= 1
	err := c.f.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil || row.Fence != record.FenceNone {
			return err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if unserved = alone || time.Since(c.shownAt) > 2*c.f.here.Tuning.OfferEvery; unserved {
			return nil
		}
		// Another channel with an audience may have no importer for good reason.
		docs, err := state.Channels(r)
		for i := 0; i < len(docs) && err == nil; i++ {
			if shown, ok := c.shown[docs[i].ID]; ok && (docs[i].Class == record.ClassControl || len(docs[i].ConfiguredAudience()) == 0) {
				var s record.FeedState
				s, _, err = state.FeedStateOf(r, state.AliasSelf, docs[i].ID)
				unserved = unserved || s.Position.After(shown)
			}
		}
		return err
	})
	return err == nil && unserved
}

// handshakeError returns the reason why the link to a peer keeps failing to authenticate, or nil.
func (c *contact) handshakeError(peer [16]byte) error {
	s, _ := c.f.uplinks.Status(peer)
	if s.State == link.Refused && fault.Is(s.Err, fault.Unauthenticated) && time.Since(s.Since) > rejectedWithin {
		return s.Err
	}
	return nil
}

// releaseError returns the reason if the link to a peer is refused because of the peer's release, or nil.
func (c *contact) releaseError(peer [16]byte) error {
	s, _ := c.f.uplinks.Status(peer)
	if s.State == link.Refused && link.TooOld(s.Err) {
		return s.Err
	}
	return nil
}

// RejectingPeers lists the peers that reject this region, as one does that has removed it. Only the
// leader knows them.
func (f *Federation) RejectingPeers() (ids [][16]byte) {
	peers, _ := f.peers.List()
	for _, p := range peers {
		if link.RejectedByPeer(f.contact.handshakeError(p.ID)) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// problems is a problemSource.
func (c *contact) problems(r state.Reader) (all []*pb.FederationProblem, _ error) {
	peers, _ := c.f.peers.List()
	var left []string
	for _, p := range peers {
		_, asked, err := state.Get(r, peering.RetirementKey(p.ID), 0)
		if err != nil {
			return nil, err
		}
		if asked && c.f.rejects(p.ID) {
			left = append(left, c.f.peers.Name(p.ID))
		} else if err := c.handshakeError(p.ID); err != nil {
			all = append(all, c.rejected(c.f.peers.Name(p.ID), err))
		} else if err := c.releaseError(p.ID); err != nil {
			all = append(all, tooOld(c.f.peers.Name(p.ID), err))
		}
	}
	if len(left) > 0 {
		return append(all, retired(left, len(peers))), nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(peers) > 0 && !c.imported.IsZero() && time.Since(c.imported) > importersWithin {
		all = append(all, &pb.FederationProblem{
			Code: "no-importers", Command: "supercluster federation links --server PEER",
			Summary: fmt.Sprintf("no peer imports from this region, so its changes reach no other region; the peers must reach it over UDP at %v", c.f.cfg.Addresses()),
		})
	}
	return all, nil
}

// retired describes a region that some of its peers have removed at its request.
func retired(left []string, peers int) *pb.FederationProblem {
	if len(left) < peers {
		return &pb.FederationProblem{
			Code: "retired", Command: "supercluster federation links",
			Summary: fmt.Sprintf("this region is retired from %s, but its other peers do not confirm that; "+
				"repeat `region retire` to finish, or accept new invitations to return", strings.Join(left, ", ")),
		}
	}
	return &pb.FederationProblem{
		Code: "retired", Command: "supercluster backup create --out DIRECTORY",
		Summary: "this region is retired: all peers have removed it, and its copies are no longer updated; back it up and shut it down",
	}
}

func tooOld(peer string, cause error) *pb.FederationProblem {
	return &pb.FederationProblem{
		Code: "peer-too-old", Region: peer, Command: "supercluster federation links",
		Summary: fmt.Sprintf("this region refuses the link to region %q at %v", peer, cause),
	}
}

func (c *contact) rejected(peer string, cause error) *pb.FederationProblem {
	if link.RejectedByPeer(cause) && c.f.Removed() {
		return &pb.FederationProblem{
			Code: "peer-rejects", Region: peer, Command: "supercluster backup create --out DIRECTORY",
			Summary: fmt.Sprintf("region %q rejects the certificate of this region, which it has removed as lost; its records and "+
				"tokens are outdated, so back it up and shut it down, or bring it back with `supercluster region peer invite` there", peer),
		}
	}
	if link.RejectedByPeer(cause) {
		return &pb.FederationProblem{
			Code: "peer-rejects", Region: peer, Command: "supercluster region peer invite",
			Summary: fmt.Sprintf("region %q rejects the certificate of this region: it has removed this region, has other keys for it, "+
				"or has a wrong clock; accept a new invitation there, with --replace-keys if this region has new keys, or remove it here too", peer),
		}
	}
	return &pb.FederationProblem{
		Code: "peer-keys", Region: peer, Command: "supercluster region peer invite --replace-keys " + peer,
		Summary: fmt.Sprintf("the server at the address of region %q has a certificate that is not trusted; if the address and the clocks "+
			"are correct, confirm with its operator that the region has new keys", peer),
	}
}
