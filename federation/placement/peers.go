package placement

import (
	"encoding/hex"

	"supercluster/region/record"
	"supercluster/region/state"
)

// PeersFederating lists the peers that have federated a namespace of a linked tenant, as far as
// this region has heard.
func (tb *Table) PeersFederating(tenant uint32, namespace string) (regions []string, err error) {
	err = tb.here.Read(func(r state.Reader) error {
		return tb.eachPeersPlacements(r, tenant, namespace, func(peer [16]byte, placements []record.Record) {
			if len(placements) > 0 {
				regions = append(regions, tb.peers.Name(peer))
			}
		})
	})
	return regions, err
}

// eachPeersPlacements visits the placements that each peer has for a namespace of a linked tenant.
func (tb *Table) eachPeersPlacements(r state.Reader, tenant uint32, namespace string, visit func(peer [16]byte, placements []record.Record)) error {
	known, _ := tb.peers.List()
	for _, p := range known {
		links, err := state.Links(r, p.Alias)
		if err != nil {
			return err
		}
		for _, l := range links {
			if l.Tenant != tenant {
				continue
			}
			prefix := hex.EncodeToString(l.Remote[:]) + "/" + namespace + "/"
			theirs, err := state.ReadRange(r, record.Range{
				Shard: record.ShardSystem, Kind: record.KindPlacement, Scope: p.Alias, From: prefix, To: record.PrefixEnd(prefix),
			}, 0)
			if err != nil {
				return err
			}
			visit(p.ID, theirs.Records)
		}
	}
	return nil
}
