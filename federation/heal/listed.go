package heal

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/state"
)

// signPeers adds the signed list of peers to a setup. A region that has one keeps it current under any leader.
func (f *Healer) signPeers(setup *pb.RegionSetup, own peering.OwnPart, before []byte) error {
	setup.ReturnsPeers = true
	if !f.SignsPeers && len(before) == 0 {
		return nil
	}
	return f.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil {
			return err
		}
		at, err := state.PositionsOf(r)
		if err == nil {
			setup.SignedPeers, err = f.peers.SignPeerList(setup, own, before, row.Incarnation, at.System)
		}
		return err
	})
}

// obeyList corrects a copy that is older than the list by which the region has rejoined. Otherwise a removed peer, or
// a replaced key, would be trusted until the newest copy is read.
func (s *lostSetup) obeyList(r state.Reader) error {
	if s.f.Listed == nil {
		return nil
	}
	newest, err := s.f.Listed(r)
	copied, _ := s.f.peers.OpenPeerList(s.doc.GetSetup().GetSignedPeers()) // nil if the copy has none
	if err != nil || !newest.After(copied) || s.from.head.Position.Incarnation > newest.Incarnation() {
		return err
	}
	for _, p := range s.doc.GetSetup().GetPeers() {
		listed := newest.Find(p.GetId())
		p.Removed, p.FeedKey = listed == nil, listed.GetFeedKey()
	}
	return nil
}

// KnowsNamespaces reports whether the current healing has recovered which namespaces are federated. One peer may be
// missing, because at least two other regions and the group know of a namespace that survives its region.
func (f *Healer) KnowsNamespaces(r state.Reader) (bool, error) {
	row, _, err := state.ReadFederation(r)
	if err != nil {
		return false, err
	}
	progress, _, err := f.progress(r, &row)
	status := progress.GetStatus()
	awaited := len(status.GetAwaited()) // each of them is an obstacle too
	return status != nil && awaited <= 1 && len(status.GetObstacles()) == awaited && len(progress.GetAsked()) > awaited, err
}
