package federation

import (
	"context"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
)

const (
	// returnEvery is the pause between two attempts to return its list of peers to a region that does not respond.
	returnEvery = time.Second
	// returnDeclinedAfter is that pause for a region that has its data.
	returnDeclinedAfter = 4 * time.Second
)

// returnPeerLists helps the peers that have lost their data to rejoin, until ctx ends. Only the leader calls it.
func (f *Federation) returnPeerLists(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	started := map[[16]byte]bool{}
	for {
		peers, changed := f.peers.List()
		for _, p := range peers {
			if !started[p.ID] && len(p.Doc.GetSetup().GetSignedPeers()) > 0 {
				started[p.ID] = true
				all.Go(func() { f.returnPeerList(ctx, p.ID) })
			}
		}
		if !lifecycle.Await(ctx, changed) {
			return nil
		}
	}
}

func (f *Federation) returnPeerList(ctx context.Context, region [16]byte) {
	for turn, pause := 0, returnEvery; lifecycle.Sleep(ctx, pause); turn++ {
		pause = returnEvery
		p := f.peers.Find(region)
		if p == nil || len(p.Doc.GetSetup().GetSignedPeers()) == 0 || f.uplinks.Responds(region) {
			continue
		}
		if f.admission.ReturnPeerList(ctx, p, turn) {
			pause = returnDeclinedAfter
		}
	}
}
