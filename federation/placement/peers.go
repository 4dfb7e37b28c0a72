package placement

import (
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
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

// GroupClaiming returns the group that names itself as the home of a namespace of a linked tenant, or zero.
func (tb *Table) GroupClaiming(tenant uint32, namespace string) (group [16]byte, err error) {
	err = tb.here.Read(func(r state.Reader) error {
		return tb.eachPeersPlacements(r, tenant, namespace, func(peer [16]byte, placements []record.Record) {
			p := &pb.Placement{}
			if len(placements) > 0 && tb.peers.IsGroup(peer) && proto.Unmarshal(placements[0].Value, p) == nil &&
				p.GetHome() == hex.EncodeToString(peer[:]) {
				group = peer
			}
		})
	})
	return group, err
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
