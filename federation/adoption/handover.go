package adoption

import (
	"slices"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/federation/internal/move"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// followWithin is how long the imports from a former home may wait for one adoption.
	followWithin = time.Minute
	// confirmWithin bounds the wait for the current placements of a claimant, which may be lost.
	confirmWithin = 5 * time.Second
)

// awaitsNewerClaim reports whether this region is still catching up with the placements of a claimant,
// which may have given the names away since. A former home does not wait, because it may be accepting writes.
func (d *round) awaitsNewerClaim(s *space, c *claim) (bool, error) {
	if s.Home(c.prefix).Home == state.AliasSelf {
		return false, nil
	}
	claimant, stale := s.id(c.by), false
	err := s.eachChannel(c.by, func(channel *record.Channel, f *record.FeedState) error {
		if channel.Class == record.ClassControl && f.Records > 0 {
			stale = stale || d.cfg.ChannelAge(feed.ChannelID{Region: claimant, Channel: channel.ID}) > silence
		}
		return nil
	})
	return stale && d.waited(move.Attempt{Region: claimant, Number: uint64(c.stored.GetTime())}) < confirmWithin, err
}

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

// Handover tells the importer of a peer's channels whether it is safe to apply removals.
func (a *Adopter) Handover(region [16]byte) (h local.Handover, err error) {
	peer := a.cfg.Peers.Find(region)
	if peer == nil {
		return h, nil
	}
	if a.following.Load() == peer.Alias {
		return local.Handover{Home: true, Pending: true}, nil
	}
	var pending []int64
	err = a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
			if !slices.ContainsFunc(ns.Placements, func(p record.Placement) bool { return p.Home == peer.Alias }) {
				return nil
			}
			h.Home = true
			s, err := readSpace(r, Space{tenant, namespace})
			for i := 0; err == nil && i < len(s.claims); i++ {
				c, waits := &s.claims[i], false
				switch {
				case c.by != peer.Alias || s.Home(c.prefix).Home != peer.Alias:
				case c.home == peer.Alias: // until it is announced, the channels lack records
					waits, h.Regained = c.stored.GetIncarnation() == 0, h.Regained || !c.arrived
				case c.home > state.AliasSelf && !s.regions[c.home-1].Removed:
					_, waits, err = state.LinkedTenant(r, c.home, tenant)
				}
				if waits {
					pending = append(pending, c.stored.GetTime())
				}
			}
			return err
		})
	})
	h.Pending = len(pending) > 0 && a.handovers.expects(region, slices.Max(pending))
	if err == nil && h.Pending {
		h.Awaited, err = a.awaitsRecords(peer.Alias)
	}
	return h, err
}

// awaitsRecords reports whether a peer has adopted names whose records this region has yet to import.
func (a *Adopter) awaitsRecords(peer uint32) (awaited bool, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachFederated(r, func(tenant, namespace uint32, _ *record.FederatedNamespace) error {
			s, err := readSpace(r, Space{tenant, namespace})
			awaited = awaited || err == nil && slices.ContainsFunc(s.claims, func(c claim) bool {
				return c.by == peer && c.home == peer && !c.arrived && s.Home(c.prefix).Home != peer
			})
			return err
		})
	})
	return awaited, err
}
