package peering

import (
	"context"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/link"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxRejoinBytes bounds a call of rpc.Rejoin, which anyone can make.
const maxRejoinBytes = 64 << 10

// Witness is a region that has proved that it was once a peer of this one. It may have been removed since.
type Witness struct {
	Doc *pb.Region
	// List is the newest list of this region's peers that the witness has.
	List *PeerList
	// Head is the newest head of this region that it has, or nil. The signature is verified.
	Head *record.FeedHead
}

// ReturnPeerList shows a peer the list that it has signed, in case it has lost its data. It reports whether the peer
// has responded that it does not need the list. Each turn calls another of the peer's servers.
func (a *Admission) ReturnPeerList(ctx context.Context, p *Peer, turn int) (declined bool) {
	full := a.peers.FullDocument()
	doc := announcement(full) // the peer may have removed this region
	doc.CaCertificates, doc.TrustDomain, doc.Group = full.GetCaCertificates(), full.GetTrustDomain(), full.GetGroup()
	own, err := a.peers.sign(doc)
	if err != nil {
		return false
	}
	payload, err := local.Encode(&pb.RejoinRequest{Region: own, SignedPeers: p.Doc.GetSetup().GetSignedPeers(), Head: a.importedHead(p.ID)})
	if err != nil {
		return false
	}
	answer, responded := a.callUntrusted(ctx, p, turn, rpc.Rejoin, payload)
	return responded && (answer.Err != nil || len(answer.Body) == 0)
}

// answerRejoin serves rpc.Rejoin. The response is the byte 1 if this region wants the list, and otherwise empty.
func (a *Admission) answerRejoin(ctx context.Context, c *link.Conn, payload []byte) ([]byte, error) {
	if a.Rejoiner == nil || !a.Rejoiner.WantsWitnesses() {
		return nil, nil
	}
	m := &pb.RejoinRequest{}
	if len(payload) > maxRejoinBytes || proto.Unmarshal(payload, m) != nil {
		return nil, fault.New(fault.Invalid, "the request to rejoin is malformed, or exceeds %d bytes", maxRejoinBytes)
	}
	list, err := a.peers.OpenPeerList(m.GetSignedPeers())
	if err != nil {
		return nil, err
	}
	doc, err := openDocument(m.GetRegion())
	if err != nil {
		return nil, err
	}
	if !list.Has(doc) {
		return nil, fault.New(fault.Denied, "the list of peers does not have the caller's ID and feed key")
	}
	who, err := a.here.Identity.Claimed(c.TLS(), doc.GetCaCertificates())
	if err != nil || hex.EncodeToString(who.Region[:]) != doc.GetId() {
		return nil, fault.New(fault.Unauthenticated, "the caller's certificate does not belong to region %s", doc.GetId())
	}
	if _, err := registry.RegionValue(doc); err != nil {
		return nil, err
	}
	w := Witness{Doc: doc, List: list}
	head, err := record.DecodeFeedHead(m.GetHead())
	if err == nil && head.Region == a.peers.self && a.peers.Signed(head.Region, head.Signed(), head.Signature) {
		w.Head = &head
	}
	a.Rejoiner.Hear(ctx, w)
	return []byte{1}, nil
}

// Rejoiner decides when a region that has lost its data trusts its former peers again.
type Rejoiner interface {
	WantsWitnesses() bool
	// Hear may fail silently, because a witness keeps calling.
	Hear(ctx context.Context, w Witness)
}

// Readmit adds a witness as a peer, under the name by which rules referred to it. A healing can undo that.
func (g *Registry) Readmit(ctx context.Context, doc *pb.Region, list *PeerList) error {
	id, _ := ParseID(doc.GetId())
	return g.addPeerAs(ctx, id, doc, list.Find(doc.GetId()).GetName(), record.RecoveryWriter(g.here.Now().UnixNano()))
}
