package adoption

import (
	"slices"
	"sync"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

// followWithin is how long the imports from a former home may wait for one adoption.
const followWithin = time.Minute

// handovers has the adoption that the imports from each former home have waited for last.
type handovers struct {
	mu   sync.Mutex
	last map[[16]byte]handover
}

type handover struct {
	adoption int64 // its time, which identifies it
	since    time.Time
}

// expects reports whether the wait for an adoption began less than followWithin ago.
func (h *handovers) expects(home [16]byte, adoption int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last[home].adoption != adoption {
		h.last[home] = handover{adoption, time.Now()}
	}
	return time.Since(h.last[home].since) < followWithin
}

// Handover reports whether a peer is the home of any names here, and whether it has given some of
// them to an adopter that this region is still expected to follow.
func (a *Adopter) Handover(region [16]byte) (home, pending bool, err error) {
	peer := a.cfg.Peers.Find(region)
	if peer == nil {
		return false, false, nil
	}
	var adoptions []int64
	err = a.cfg.Here.Read(func(r state.Reader) error {
		var spaces []Space
		err := state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
			if slices.ContainsFunc(ns.Placements, func(p record.Placement) bool { return p.Home == peer.Alias }) {
				spaces = append(spaces, Space{tenant, namespace})
			}
			return nil
		})
		home = len(spaces) > 0
		for i := 0; err == nil && i < len(spaces); i++ {
			adoptions, err = appendUnfollowed(adoptions, r, spaces[i], peer.Alias)
		}
		return err
	})
	return home, len(adoptions) > 0 && a.handovers.expects(region, slices.Max(adoptions)), err
}

// appendUnfollowed appends the times of the adoptions by linked peers that a home has followed and
// this region has not.
func appendUnfollowed(adoptions []int64, r state.Reader, in Space, home uint32) ([]int64, error) {
	s, err := readSpace(r, in)
	if err != nil {
		return nil, err
	}
	for _, c := range s.claims {
		toPeer := c.home > state.AliasSelf && c.home != home && !s.regions[c.home-1].Removed
		if c.by != home || !toPeer || s.Home(c.prefix).Home != home {
			continue
		}
		if _, linked, err := state.LinkedTenant(r, c.home, in.Tenant); err != nil {
			return nil, err
		} else if linked {
			adoptions = append(adoptions, c.stored.GetTime())
		}
	}
	return adoptions, nil
}
