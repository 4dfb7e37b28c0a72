package recovery

import (
	"bytes"
	"context"
	"os"

	"supercluster/federation/peering"
	"supercluster/internal/base/atomicfile"
)

// Each node keeps the signed list of its region's peers beside the identity files, if it may write there. After a wipe,
// the file proves that the region is not new, even if no peer is reachable.

// keptList returns nil if the file is missing, or was not signed by this region.
func (g *Gate) keptList() *peering.PeerList {
	signed, err := os.ReadFile(g.cfg.PeersFile)
	if err != nil {
		return nil
	}
	list, _ := g.cfg.Peers.OpenPeerList(signed)
	return list
}

// keepList updates the file. Only Run calls it.
func (g *Gate) keepList() {
	signed := g.cfg.Peers.SignedPeers()
	if !g.cfg.HostGroup || g.cfg.PeersFile == "" || bytes.Equal(signed, g.lastKept) {
		return
	}
	first := g.lastKept == nil
	g.lastKept = signed
	if list, _ := g.cfg.Peers.OpenPeerList(signed); !list.After(g.keptList()) {
		return
	}
	if err := atomicfile.IgnoreDirSync(atomicfile.Write(g.cfg.PeersFile, signed)); err != nil && first {
		g.here.Log.Info("cannot keep the list of peers beside the identity files", "file", g.cfg.PeersFile, "error", err)
	}
}

// recallList adds the file to the testimony of a region that has started empty.
func (g *Gate) recallList(ctx context.Context) error {
	f, err := g.read()
	if err != nil || !g.cfg.HostGroup || f.peered || !f.founding.open() && !g.cfg.Founder {
		return err
	}
	list := g.keptList()
	if list == nil {
		return nil
	}
	return g.edit(ctx, func(f *founding, _ bool) bool {
		if !f.open() {
			return false
		}
		g.takeList(f, list)
		before := f.Kept
		f.Kept = f.Kept || bytes.Equal(f.List, list.Signed)
		return f.Kept != before
	})
}
