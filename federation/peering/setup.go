package peering

import (
	"bytes"
	"context"
	"encoding/hex"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// ReadSetup describes a current or removed peer, without its links and its import selector.
func ReadSetup(r state.Reader, region record.Region) (*pb.PeerSetup, error) {
	name, _, err := readJoinedName(r, region.ID)
	setup := &pb.PeerSetup{Id: hex.EncodeToString(region.ID[:]), Name: name, Removed: region.Removed}
	if err != nil || region.Removed {
		return setup, err
	}
	doc, _, err := readDocument(r, registry.RegionRecordKey(region.ID))
	setup.FeedKey = doc.GetFeedKey()
	return setup, err
}

// SetupKeys returns the keys of the records that a join or a removal of a peer writes.
func SetupKeys(region [16]byte) []record.Key {
	return []record.Key{joinedNameKey(region), registry.RegionRecordKey(region)}
}

// RecoverPeer adds or removes a peer, or replaces its keys, according to a setup that this region
// once signed. An added peer starts with only its feed key. That key verifies its control channel,
// which any relay can deliver, and which has its addresses and CA.
func (g *Registry) RecoverPeer(ctx context.Context, id [16]byte, want *pb.PeerSetup, w record.Writer) error {
	var have *pb.PeerSetup
	err := g.here.Read(func(r state.Reader) error {
		_, region, found, err := state.FindRegion(r, id)
		if err == nil && found {
			have, err = ReadSetup(r, region)
		}
		return err
	})
	if err != nil || have != nil && have.GetRemoved() == want.GetRemoved() && bytes.Equal(have.GetFeedKey(), want.GetFeedKey()) {
		return err
	}
	if have == nil || !want.GetRemoved() { // a removed peer needs a row too, because placements can name it
		doc := &pb.Region{Id: want.GetId(), Name: want.GetName(), FeedKey: want.GetFeedKey()}
		if doc.GetName() == "" {
			doc.Name = doc.GetId()
		}
		err = g.addPeer(ctx, id, doc, w)
	}
	if err == nil && want.GetRemoved() {
		_, err = g.here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: id, Removed: true, Writer: w}})
	}
	return err
}

// importedHead returns the head of a region's first channel that has had a record here, or nil. It shows the region whether it has
// lost its data, before it offers new channels under the IDs of lost ones.
func (a *Admission) importedHead(region [16]byte) (head []byte) {
	_ = a.here.Read(func(r state.Reader) error { // without it, the region learns the same from the first offers
		alias, _, found, err := state.FindRegion(r, region)
		if !found {
			return err
		}
		return state.EachFeedState(r, alias, func(_ uint32, s *record.FeedState) error {
			if len(head) == 0 && (s.Position.Sequence > 0 || s.Position.Incarnation > 1) {
				head = bytes.Clone(s.Head)
			}
			return nil
		})
	})
	return head
}

func (a *Admission) judge(ctx context.Context, head []byte) {
	if a.Judge != nil {
		a.Judge(ctx, head)
	}
}
