package peering

import (
	"context"
	"encoding/hex"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// FullDocument returns this region's document with the addresses and keys that this node has now, whether or not that was written yet.
func (g *Registry) FullDocument() *pb.Region {
	doc := g.ownDocument()
	g.complete(doc)
	return doc
}

// complete sets the fields that come from this node's configuration and identity.
func (g *Registry) complete(doc *pb.Region) {
	id := g.here.Identity
	doc.FeedKey, doc.CaCertificates, doc.TrustDomain = id.FeedKey, id.Roots, id.TrustDomain
	if doc.GetGroup() == nil || id.Group == nil { // a group changes its members in its document
		doc.Group = id.Group
	}
	g.address(doc)
}

// address sets the addresses, unless this node knows none.
func (g *Registry) address(doc *pb.Region) {
	if a := g.cfg.Addresses(); len(a) > 0 {
		doc.Addresses = a
	}
	if g.cfg.ProbeAddresses != nil {
		doc.ProbeAddresses = g.cfg.ProbeAddresses()
	}
}

// DescribeSelf writes this region's document if it is missing or outdated. Peers receive it in the control channel.
func (g *Registry) DescribeSelf(ctx context.Context) error {
	have := g.sharedDocument()
	want := proto.CloneOf(have)
	g.complete(want)
	if have.GetFeedKey() != nil && proto.Equal(have, want) {
		return nil
	}
	_, err := g.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(*pb.Region) error { return nil })
	return err
}

// same reports whether two documents are equal apart from the time at which they were written.
func same(a, b *pb.Region) bool {
	a, b = proto.CloneOf(a), proto.CloneOf(b)
	a.Updated, b.Updated = nil, nil
	return proto.Equal(a, b)
}

// maxChanges bounds how often a change of the document is tried when others change it at the same time.
const maxChanges = 16

// ChangeSelf modifies this region's document by compare and swap, so that concurrent changes of different fields are all kept. It may call
// change several times.
func (g *Registry) ChangeSelf(ctx context.Context, w record.Writer, change func(doc *pb.Region) error) (*pb.Region, error) {
	for tries := 1; ; tries++ {
		have, at, err := g.StoredSelf()
		if err != nil {
			return nil, err
		}
		if err := g.keepFormerKey(ctx, have.GetFeedKey(), false); err != nil {
			return nil, err
		}
		want := proto.CloneOf(have)
		g.complete(want)
		if err := change(want); err != nil {
			return nil, err
		}
		if at > 0 && same(have, want) {
			return want, nil
		}
		err = g.writeSelf(ctx, want, at, w)
		if err == nil || !local.TooLate(err) || tries == maxChanges {
			return want, err
		}
	}
}

// StoredSelf returns this region's document from the store and its revision; without one, a document with id and name and revision 0.
func (g *Registry) StoredSelf() (doc *pb.Region, revision uint64, err error) {
	id := g.here.Identity
	doc = &pb.Region{Id: hex.EncodeToString(id.RegionID[:]), Name: id.Name}
	err = g.here.Read(func(r state.Reader) error {
		rec, found, err := state.Get(r, registry.RegionRecordKey(id.RegionID), 0)
		if err != nil || !found {
			return err
		}
		revision = rec.ModifyRevision
		if proto.Unmarshal(rec.Value, doc) != nil {
			return fault.New(fault.Internal, "the stored document of this region is malformed")
		}
		return nil
	})
	return doc, revision, err
}

func (g *Registry) writeSelf(ctx context.Context, doc *pb.Region, revision uint64, w record.Writer) error {
	doc.Updated = timestamppb.New(g.here.Now())
	value, err := registry.RegionValue(doc)
	if err != nil {
		return err
	}
	if w.Time == 0 {
		w.Time = g.here.Now().UnixNano()
	}
	_, err = g.here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{
		RegionID: g.here.Identity.RegionID, Value: value, Writer: w, Compare: true, Revision: revision,
	}})
	return err
}
