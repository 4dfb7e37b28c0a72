package peering

import (
	"bytes"
	"crypto/ed25519"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
)

// A region signs the list of its peers by itself, apart from the head of its control channel. A region without data can
// then verify the list in one step, before it reads anything else from a caller that it does not know.

// peerListContext precedes the list in the signed bytes.
const peerListContext = "supercluster peer list\x00"

// PeerList is a list of peers that this region has signed. A nil PeerList is empty, and older than any other.
type PeerList struct {
	// Signed is the encoding of RegionSetup.signed_peers.
	Signed []byte
	list   *pb.PeerList
}

// OpenPeerList verifies a list with this region's current feed key. It returns nil and an error for anything else.
func (g *Registry) OpenPeerList(signed []byte) (*PeerList, error) {
	at, list := min(len(signed), ed25519.SignatureSize), &pb.PeerList{}
	if !ed25519.Verify(g.key, append([]byte(peerListContext), signed[at:]...), signed[:at]) || proto.Unmarshal(signed[at:], list) != nil {
		return nil, fault.New(fault.Denied, "the list of peers is not signed with the feed key of this region")
	}
	return &PeerList{Signed: signed, list: list}, nil
}

// OwnPart is what a list says about the region that has signed it.
type OwnPart struct {
	Voters        []string
	AccessControl bool
}

// Equal reports whether nothing differs.
func (o OwnPart) Equal(other OwnPart) bool {
	return o.AccessControl == other.AccessControl && slices.Equal(o.Voters, other.Voters)
}

// SignPeerList returns the signed list of the current peers in a setup. That is before, if nothing has changed.
func (g *Registry) SignPeerList(setup *pb.RegionSetup, own OwnPart, before []byte, incarnation, revision uint64) ([]byte, error) {
	old, _ := g.OpenPeerList(before) // nil if there is none, or the key was replaced
	list := &pb.PeerList{Incarnation: incarnation, Revision: old.message().GetRevision(), Voters: own.Voters}
	list.AccessControl = own.AccessControl || old.AccessControl() // a view may lag, and `rbac init` cannot be undone
	for _, p := range setup.GetPeers() {
		if p.GetRemoved() {
			continue
		}
		listed := &pb.ListedPeer{Id: p.GetId(), Name: p.GetName(), FeedKey: p.GetFeedKey(), ReturnsPeers: true}
		id, _ := ParseID(p.GetId())
		if peer := g.Find(id); peer != nil && peer.imported != nil {
			listed.ReturnsPeers = peer.imported.GetSetup().GetReturnsPeers()
		}
		list.Peers = append(list.Peers, listed)
	}
	if old != nil && proto.Equal(list, old.list) {
		return before, nil
	}
	list.Revision = max(revision, list.GetRevision()+1)
	encoded, err := local.Encode(list)
	signature := g.here.Identity.Sign(append([]byte(peerListContext), encoded...))
	return append(signature[:], encoded...), err
}

// SignedPeers returns the list in this region's document, or nothing.
func (g *Registry) SignedPeers() []byte { return g.sharedDocument().GetSetup().GetSignedPeers() }

func (l *PeerList) message() *pb.PeerList {
	if l == nil {
		return nil
	}
	return l.list
}

// Peers returns the entries, which must not be modified.
func (l *PeerList) Peers() []*pb.ListedPeer { return l.message().GetPeers() }

// Voters returns the names of the region's voters, which must not be modified.
func (l *PeerList) Voters() []string { return l.message().GetVoters() }

// AccessControl reports whether `rbac init` had run in the region.
func (l *PeerList) AccessControl() bool { return l.message().GetAccessControl() }

// Incarnation returns the incarnation that signed the list.
func (l *PeerList) Incarnation() uint64 { return l.message().GetIncarnation() }

// After reports whether l is newer than another list.
func (l *PeerList) After(other *PeerList) bool {
	a, b := l.message(), other.message()
	return a.GetIncarnation() > b.GetIncarnation() || a.GetIncarnation() == b.GetIncarnation() && a.GetRevision() > b.GetRevision()
}

// Find returns the entry of a region, or nil.
func (l *PeerList) Find(id string) *pb.ListedPeer {
	if at := slices.IndexFunc(l.Peers(), func(p *pb.ListedPeer) bool { return p.GetId() == id }); at >= 0 {
		return l.Peers()[at]
	}
	return nil
}

// Has reports whether the list has the ID and the feed key of a document.
func (l *PeerList) Has(doc *pb.Region) bool {
	p := l.Find(doc.GetId())
	return p != nil && bytes.Equal(p.GetFeedKey(), doc.GetFeedKey())
}
