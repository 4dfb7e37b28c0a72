package peering

import (
	"context"
	"encoding/hex"
	"slices"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// A region chooses its own name and can change it at any time, so a name must not grant rights. Rules that name another region, such as
// `operators: ["*@dc2"]`, refer to the name that the region had when an operator let it join. This region stores that name as a setting of its
// own, which no peer can write.

// joinedNameKey is the key of the setting with the name that a peer had when it joined.
func joinedNameKey(region [16]byte) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "joined-name/" + hex.EncodeToString(region[:])}
}

// keepJoinedName stores the name by which rules refer to a peer.
func (g *Registry) keepJoinedName(ctx context.Context, region [16]byte, name string, w record.Writer) error {
	return g.system(ctx, w, nil, record.TxnOp{Type: record.TxnPut, Key: joinedNameKey(region), Value: []byte(name)})
}

// KeepJoinedNames stores the current names of peers that joined when servers did not store names yet.
func (g *Registry) KeepJoinedNames(ctx context.Context) error {
	peers, _ := g.List()
	for _, p := range peers {
		if p.kept || p.joined == "" {
			continue
		}
		w := record.Writer{Actor: "federation", Message: "stored the name by which rules refer to the region", Time: g.here.Now().UnixNano()}
		if err := g.keepJoinedName(ctx, p.ID, p.joined, w); err != nil {
			return err
		}
	}
	return nil
}

// readJoinedName returns the name that a peer had when it joined and whether it is stored; otherwise the name that the peer has now.
func readJoinedName(r state.Reader, region [16]byte) (name string, kept bool, err error) {
	rec, found, err := state.Get(r, joinedNameKey(region), 0)
	if err != nil || found {
		return string(rec.Value), found, err
	}
	doc, _, err := readDocument(r, registry.RegionRecordKey(region))
	return doc.GetName(), false, err
}

// RuleName returns the name by which rules of this region refer to a peer. It is empty if only the id does: when several peers joined with the
// name, when it is the name of this region, or when it looks like an id.
func (g *Registry) RuleName(region [16]byte) string {
	g.mu.RLock()
	defer g.mu.RUnlock()
	p := g.peers[region]
	if p == nil || p.joined == g.own.GetName() {
		return ""
	}
	if id, err := hex.DecodeString(p.joined); err == nil && len(id) == len(region) {
		return ""
	}
	for _, other := range g.peers {
		if other != p && other.joined == p.joined {
			return ""
		}
	}
	return p.joined
}

// InRules reports whether a name or id in the rules of this region refers to a peer.
func (g *Registry) InRules(name string) bool {
	peers, _ := g.List()
	return slices.ContainsFunc(peers, func(p *Peer) bool { return p.Doc.GetId() == name || p.joined == name })
}
