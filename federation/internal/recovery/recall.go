package recovery

import (
	"context"
	"errors"
	"maps"

	"supercluster/federation/peering"
)

// A server whose data directory is empty hears its former peers before its region exists. Their testimony decides whether
// it founds the region again, and then becomes the region's first record. Such a region never takes itself for a new one.

// Recalled returns the region's last list of peers, once they have proved that the region existed, and that they do not
// reach it. Until then, it returns what is missing. It can be called before Run.
func (g *Gate) Recalled() (*peering.PeerList, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.early.List) == 0 {
		return nil, errors.New("no former peer has called")
	}
	if missing := g.awaited(&g.early); missing != "" {
		return nil, errors.New(missing)
	}
	return g.listOf(&g.early), nil
}

// storeRecall marks the region as empty if this founder knows that it has existed.
func (g *Gate) storeRecall(ctx context.Context) error {
	if !g.cfg.Founder || !g.cfg.HostGroup {
		return nil
	}
	return g.edit(ctx, func(f *founding, _ bool) bool {
		if !g.WantsWitnesses() {
			return false
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		newer := g.listOf(&g.early).After(g.listOf(&f.testimony))
		if newer {
			f.testimony = g.early
			f.Witnesses = maps.Clone(f.Witnesses)
		}
		if newer || g.cfg.Wiped {
			f.markEmpty(g.cfg.History())
		}
		return newer || g.cfg.Wiped
	})
}
