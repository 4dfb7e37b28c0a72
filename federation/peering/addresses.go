package peering

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// A region that has moved cannot publish its addresses in its control channel: its peers dial the
// old ones, and it may be fenced. So regions also announce their addresses when they connect or
// join. An announcement comes from a running server, which makes it newer than anything imported,
// whatever the clocks say. It is stored apart from the peer's document, because the rest of a
// restored region's document is old, and it applies until the imported document agrees with it.

// maxHints limits the addresses of a region that are passed on by, or taken from, a third one.
const maxHints = 5

func settingKey(group string, id []byte) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: group + "/" + hex.EncodeToString(id)}
}

func announcedKey(region [16]byte) record.Key { return settingKey("addresses", region[:]) }

func sameAddresses(a, b *pb.Region) bool {
	return slices.Equal(a.GetAddresses(), b.GetAddresses()) && slices.Equal(a.GetProbeAddresses(), b.GetProbeAddresses())
}

// announcement returns the part of a document that is announced.
func announcement(doc *pb.Region) *pb.Region {
	return &pb.Region{Id: doc.GetId(), Name: doc.GetName(), FeedKey: doc.GetFeedKey(), Addresses: doc.GetAddresses(), ProbeAddresses: doc.GetProbeAddresses()}
}

// readAnnounced replaces the addresses in the peer's document with the announced ones, if any.
func (p *Peer) readAnnounced(r state.Reader) error {
	doc, revision, err := readDocument(r, announcedKey(p.ID))
	if err != nil || doc == nil || !bytes.Equal(doc.GetFeedKey(), p.Doc.GetFeedKey()) {
		return err
	}
	p.announced, p.Doc = revision, proto.CloneOf(p.Doc)
	p.Doc.Addresses, p.Doc.ProbeAddresses = doc.GetAddresses(), doc.GetProbeAddresses()
	return nil
}

// DialAddresses returns the addresses of the peer, followed by those that only its imported document
// has. The peer may have moved again since its announcement.
func (p *Peer) DialAddresses() []string {
	all := slices.Clone(p.Doc.GetAddresses())
	for _, address := range p.imported.GetAddresses() {
		if !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

func (g *Registry) storeAnnounced(ctx context.Context, region [16]byte, doc *pb.Region) error {
	value, err := registry.RegionValue(announcement(doc))
	if err != nil {
		return err
	}
	w := record.Writer{Actor: "federation", Message: "the region announced its addresses", Time: g.here.Now().UnixNano()}
	return g.system(ctx, w, nil, record.TxnOp{Type: record.TxnPut, Key: announcedKey(region), Value: value})
}

// dropAnnounced deletes an announcement with which the imported document agrees.
func (g *Registry) dropAnnounced(ctx context.Context, p *Peer) error {
	if p.announced == 0 || p.imported == nil || !sameAddresses(p.Doc, p.imported) {
		return nil
	}
	k := announcedKey(p.ID)
	w := record.Writer{Actor: "federation", Message: "the region has published its addresses", Time: g.here.Now().UnixNano()}
	unchanged := []record.Compare{{Key: k, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: p.announced}}
	return g.system(ctx, w, unchanged, record.TxnOp{Type: record.TxnDelete, Key: k})
}

// takeAnnounced verifies what a peer has announced on an authenticated connection, and stores it.
func (g *Registry) takeAnnounced(ctx context.Context, from [16]byte, signed *pb.SignedRegion) (*pb.Region, error) {
	const maxBytes = 32 << 10
	doc, err := openDocument(signed)
	if err != nil {
		return nil, err
	}
	switch p := g.Find(from); {
	case p == nil || doc.GetId() != hex.EncodeToString(from[:]) || !bytes.Equal(doc.GetFeedKey(), p.Doc.GetFeedKey()):
		return nil, fault.New(fault.Denied, "the addresses are not signed with the feed key of the peer that sent them")
	case len(signed.GetDocument()) > maxBytes:
		return nil, fault.New(fault.TooLarge, "the announced addresses exceed %d bytes", maxBytes)
	case len(doc.GetAddresses()) == 0 || sameAddresses(doc, p.Doc):
		return doc, nil
	}
	if err := g.storeAnnounced(ctx, from, doc); err != nil {
		return nil, err
	}
	g.here.Log.Info("a peer announced new addresses", "region", g.Name(from), "addresses", doc.GetAddresses())
	return doc, nil
}

// AnswerAddresses handles rpc.Addresses.
func (g *Registry) AnswerAddresses(ctx context.Context, from [16]byte, payload []byte) (body []byte, err error) {
	in, out := &pb.AddressExchange{}, &pb.AddressExchange{}
	if proto.Unmarshal(payload, in) != nil {
		return nil, fault.New(fault.Invalid, "the announced addresses are malformed")
	}
	if in.GetRegion() != nil {
		if _, err := g.takeAnnounced(ctx, from, in.GetRegion()); err != nil {
			return nil, err
		}
	}
	if out.Region, err = g.sign(announcement(g.FullDocument())); err != nil {
		return nil, err
	}
	peers, _ := g.List()
	for _, p := range peers {
		id := hex.EncodeToString(p.ID[:])
		if slices.ContainsFunc(in.GetOthers(), func(o *pb.Region) bool { return o.GetId() == id }) && g.admits(p, from) {
			out.Others = append(out.Others, &pb.Region{Id: id, Addresses: firstHints(p.Doc)})
		}
	}
	return local.Encode(out)
}

func firstHints(doc *pb.Region) []string {
	return doc.GetAddresses()[:min(len(doc.GetAddresses()), maxHints)]
}

// admits reports whether a peer lets another region have its control channel, and so its addresses.
func (g *Registry) admits(p *Peer, other [16]byte) (admitted bool) {
	err := g.here.Read(func(r state.Reader) error {
		return state.EachFeedState(r, p.Alias, func(_ uint32, s *record.FeedState) error {
			doc, err := record.DecodeChannelDocument(s.Document)
			admitted = admitted || err == nil && doc.Channel.Class == record.ClassControl && doc.Channel.Admits(other)
			return nil
		})
	})
	return err == nil && admitted
}

// Announcer exchanges addresses with a peer over one connection. It is not safe for concurrent use.
type Announcer struct {
	Peers *Registry
	Peer  [16]byte
	// Call makes the call rpc.Addresses.
	Call func(ctx context.Context, payload []byte) ([]byte, error)

	sent, received *pb.Region
}

// Exchange calls the peer unless both sides are up to date. It returns the addresses that the peer
// has for the unreachable regions. They are not verified, and are good only for trying to connect.
func (a *Announcer) Exchange(ctx context.Context, unreachable [][16]byte) (hints map[[16]byte][]string, err error) {
	g, in, out := a.Peers, &pb.AddressExchange{}, &pb.AddressExchange{}
	own, p := announcement(g.FullDocument()), g.Find(a.Peer)
	if !sameAddresses(own, a.sent) {
		if out.Region, err = g.sign(own); err != nil {
			return nil, err
		}
	} else if p == nil || len(unreachable) == 0 && p.announced == 0 && sameAddresses(p.Doc, a.received) {
		return nil, nil
	}
	for _, id := range unreachable {
		out.Others = append(out.Others, &pb.Region{Id: hex.EncodeToString(id[:])})
	}
	payload, err := local.Encode(out)
	if err != nil {
		return nil, err
	}
	if payload, err = a.Call(ctx, payload); err != nil {
		return nil, err
	}
	if proto.Unmarshal(payload, in) != nil {
		return nil, fault.New(fault.Invalid, "the addresses in the response are malformed")
	}
	a.sent, hints = own, map[[16]byte][]string{}
	for _, o := range in.GetOthers() {
		_, invalid := registry.RegionValue(&pb.Region{Name: "peer", Addresses: firstHints(o)})
		if id, ok := ParseID(o.GetId()); ok && invalid == nil && slices.Contains(unreachable, id) {
			hints[id] = firstHints(o)
		}
	}
	a.received, err = g.takeAnnounced(ctx, a.Peer, in.GetRegion())
	return hints, err
}
