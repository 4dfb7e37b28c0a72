package peering

import (
	"context"
	"encoding/hex"

	"supercluster/region/record"
	"supercluster/region/state"
)

// RetirementKey is the key of the setting which notes that this region has asked a peer to remove it.
func RetirementKey(peer [16]byte) record.Key {
	return record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "retire/" + hex.EncodeToString(peer[:])}
}

// endRetirement deletes that setting when the two regions join again.
func (g *Registry) endRetirement(ctx context.Context, peer [16]byte, w record.Writer) error {
	found := false
	if err := g.here.Read(func(r state.Reader) (err error) {
		_, found, err = state.Get(r, RetirementKey(peer), 0)
		return err
	}); err != nil || !found {
		return err
	}
	return g.system(ctx, w, nil, record.TxnOp{Type: record.TxnDelete, Key: RetirementKey(peer)})
}
