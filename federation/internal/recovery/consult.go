package recovery

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/federation/outdated"
	"supercluster/federation/rpc"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// firstPeerWithin bounds the wait for any peer. That peer relays what it has of the others, so they get less time.
	firstPeerWithin  = 5 * time.Second
	otherPeersWithin = 2 * time.Second
	// importWithin bounds the wait for the records that the peers have offered, and followWithin that for their takeovers.
	importWithin = 30 * time.Second
	followWithin = 3 * time.Second
)

// check consults the peers, or asks the leader about that, if the phase requires it.
func (g *Gate) check(ctx context.Context) {
	if g.is(outdated.Current) && !g.Unverified() {
		return
	}
	g.mu.Lock()
	doubts, healed := g.doubts, g.behind
	g.mu.Unlock()
	f, err := g.read()
	if err != nil || f.fenced || !f.peered {
		return
	}
	var confirmed, done bool
	leads, _ := g.here.Store.Leads()
	if leads {
		confirmed = g.consult(ctx, healed) || healed
		done, _ = g.here.Store.Leads()
	} else {
		confirmed, done = g.askLeader(ctx)
	}
	if now, err := g.read(); err != nil || now.fenced || !done {
		g.refresh()
		return
	}
	if leads && confirmed && f.founding.open() {
		g.logFailure(g.edit(ctx, settle))
	}
	g.update(func() {
		if g.doubts == doubts {
			g.checked, g.behind, g.confirmed = doubts, false, g.confirmed || confirmed
		}
	})
}

// consult waits until the region has what its peers offer now. It reports whether any of them has responded.
func (g *Gate) consult(ctx context.Context, healed bool) (responded bool) {
	limit := firstPeerWithin
	if healed { // the peers that can respond are connected
		limit = otherPeersWithin
	}
	offers, responded := g.gather(ctx, limit)
	if !responded {
		return false
	}
	var heads []record.FeedHead
	for _, o := range offers {
		switch head, err := record.DecodeFeedHead(o.Head); {
		case err != nil:
		case head.Region == g.here.Identity.RegionID:
			g.cfg.Judge(ctx, o.Head)
		case head.Position.Sequence > 0 && g.cfg.Peers.Signed(head.Region, head.Signed(), head.Signature):
			heads = append(heads, head)
		}
	}
	g.await(ctx, importWithin, func() bool {
		heads = slices.DeleteFunc(heads, g.imported)
		return len(heads) == 0
	})
	if at, err := g.here.Positions(); err == nil {
		g.await(ctx, followWithin, func() bool { return g.followed.Load() >= at.System })
	}
	if at, err := g.here.Positions(); err == nil { // secrets follow the placements
		g.await(ctx, followWithin, func() bool { return g.cfg.SecretsFollowed(at.System) })
	}
	return true
}

// await waits for a condition, while this node leads a region that is not fenced.
func (g *Gate) await(ctx context.Context, limit time.Duration, done func() bool) {
	for began := time.Now(); !done() && time.Since(began) < limit; {
		leads, _ := g.here.Store.Leads()
		if _, fenced := g.cfg.Peers.HealingSince(); fenced || !leads || !lifecycle.Sleep(ctx, poll) {
			return
		}
	}
}

// gather asks all peers for their offers.
func (g *Gate) gather(ctx context.Context, limit time.Duration) (all []feed.Offer, responded bool) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peers, _ := g.cfg.Peers.List()
	answers := make(chan []feed.Offer, len(peers))
	for _, p := range peers {
		asking.Go(func() {
			for again := true; again; again = lifecycle.Sleep(ctx, 2*poll) {
				if offers, err := g.offersOf(ctx, p.ID); err == nil {
					answers <- offers
					return
				}
			}
		})
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for range peers {
		select {
		case offers := <-answers:
			if !responded {
				timer.Reset(otherPeersWithin)
			}
			all, responded = append(all, offers...), true
		case <-timer.C:
			return all, responded
		case <-ctx.Done():
			return nil, false
		}
	}
	return all, responded
}

func (g *Gate) offersOf(ctx context.Context, peer [16]byte) ([]feed.Offer, error) {
	body, err := g.cfg.Ask(ctx, peer, rpc.Offers, nil)
	if err != nil {
		return nil, err
	}
	return feed.DecodeOffers(body)
}

// imported reports whether this region shows the records of a channel up to a head.
func (g *Gate) imported(head record.FeedHead) bool {
	home := g.cfg.Peers.Find(head.Region)
	if home == nil {
		return true
	}
	var s record.FeedState
	err := g.here.Read(func(r state.Reader) (err error) {
		s, _, err = state.FeedStateOf(r, home.Alias, head.Channel)
		return err
	})
	return err == nil && !head.Position.After(s.Position) && !s.Backfilling
}
