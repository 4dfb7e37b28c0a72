package federation

import (
	"context"
	"encoding/hex"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/channels"
	"supercluster/federation/heal"
	"supercluster/federation/link"
	"supercluster/federation/peering"
	"supercluster/federation/placement"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Admin is what the API offers to operators. Most methods are those of the parts; the others need several parts.
type Admin struct {
	*peering.Registry
	*peering.Admission
	*channels.Set
	*placement.Table
	*heal.Verifier
	*heal.Fence
	f *Federation
}

// Admin returns the methods for operators.
func (f *Federation) Admin() Admin {
	return Admin{f.peers, f.admission, f.channels, f.placements, f.verifier, f.fence, f}
}

// Status returns the state of this region: fence, peers, reachability, the last healing and disagreements about homes.
func (a Admin) Status(context.Context) (*pb.GetFederationResponse, error) {
	peers, err := a.Peers()
	if err != nil {
		return nil, err
	}
	out := &pb.GetFederationResponse{Region: a.f.peers.FullDocument(), Fingerprint: a.f.here.Identity.Fingerprint, Peers: peers}
	out.Reachability = a.f.reach.Message()
	if a.f.cfg.GroupStatus != nil {
		out.Group = a.f.cfg.GroupStatus()
	}
	err = a.f.here.Read(func(r state.Reader) error {
		row, found, err := state.ReadFederation(r)
		if err != nil {
			return err
		}
		out.Fence = pb.Fence_FENCE_NONE
		if found {
			out.Incarnation, out.FenceReason = row.Incarnation, row.Reason
			out.Fence = pb.Fence(row.Fence) + pb.Fence_FENCE_NONE
		}
		if row.FencedAt != 0 {
			out.FencedAt = timestamppb.New(time.Unix(0, row.FencedAt))
		}
		if out.Healing, err = a.f.healer.LastHealing(r, &row); err != nil {
			return err
		}
		if out.Recovery, err = a.f.healer.Recovery(r); err != nil {
			return err
		}
		if out.Grants, err = a.f.members.Grants(r); err != nil {
			return err
		}
		out.Disagreements, err = withoutTakenOver(a.f, r, a.Table.Disagreements)
		out.Disagreements = append(a.f.peers.SharedNames(), out.Disagreements...)
		if err != nil {
			return err
		}
		out.Problems, err = a.f.problems(r)
		return err
	})
	for _, p := range peers {
		out.Quarantined += p.GetQuarantined()
	}
	return out, err
}

// Unfence ends a fence by decision of an operator, and returns the new incarnation. It also accepts the data of an
// empty or unconfirmed region, and then returns 0.
func (a Admin) Unfence(ctx context.Context, w record.Writer) (uint64, error) {
	incarnation, err := a.f.healer.Unfence(ctx, w)
	if !fault.Is(err, fault.Conflict) {
		return incarnation, err
	}
	if doubted, err := a.f.gate.Accept(ctx); doubted || err != nil {
		return 0, err
	}
	return 0, err
}

// Peers returns the peers with link state, age and quarantine.
func (a Admin) Peers() ([]*pb.Peer, error) {
	known, _ := a.f.peers.List()
	var all []*pb.Peer
	err := a.f.here.Read(func(r state.Reader) error {
		for _, p := range known {
			out := &pb.Peer{Region: p.Doc, Alias: p.Alias, Link: a.f.linkState(p.ID)}
			if a.f.here.Identity.Fingerprints != nil {
				out.Fingerprints = a.f.here.Identity.Fingerprints(p.Doc.GetCaCertificates())
			}
			if age, ok := a.f.progress.Ages.Region(p.ID); ok {
				out.Age = durationpb.New(age)
			}
			err := state.EachFeedState(r, p.Alias, func(_ uint32, s *record.FeedState) error {
				out.Quarantined += s.Quarantined
				return nil
			})
			if err != nil {
				return err
			}
			all = append(all, out)
		}
		return nil
	})
	return all, err
}

// linkState returns the state of the link to a region; empty if this node has none.
func (f *Federation) linkState(region [16]byte) string {
	s, ok := f.uplinks.Status(region)
	if !ok {
		return ""
	}
	return s.State.String()
}

// Links returns the links of this node. Only the leader has any.
func (a Admin) Links() *pb.ListLinksResponse {
	out := &pb.ListLinksResponse{Node: a.f.here.Node}
	known, _ := a.f.peers.List()
	for _, p := range known {
		if s, ok := a.f.uplinks.Status(p.ID); ok {
			out.Links = append(out.Links, a.linkMessage(p, s))
		}
	}
	return out
}

func (a Admin) linkMessage(p *peering.Peer, s link.Status) *pb.Link {
	m := &pb.Link{
		Region: a.f.peers.Name(p.ID), RegionId: hex.EncodeToString(p.ID[:]), State: s.State.String(), Since: timestamppb.New(s.Since),
		Attempts: uint64(s.Attempts), Stalls: uint64(s.Stalls), Connections: uint32(s.Stats.Connections), Address: s.Address,
	}
	if s.Err != nil && s.State != link.Up { // a link that is up keeps the error of its last failure
		m.LastError = s.Err.Error()
	}
	m.Server, m.Protocol, m.FeatureLevel = s.Peer.Server, uint32(s.Peer.Version), s.Peer.Level
	m.RoundTrip, m.BytesIn, m.BytesOut = durationpb.New(s.Stats.RTT), s.Stats.WireIn, s.Stats.WireOut
	return m
}
