package peering

import (
	"bytes"
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// readDocument returns a stored document and its revision. The document is nil if there is none, or
// if this version cannot decode it.
func readDocument(r state.Reader, k record.Key) (*pb.Region, uint64, error) {
	rec, found, err := state.Get(r, k, 0)
	doc := &pb.Region{}
	if err != nil || !found || proto.Unmarshal(rec.Value, doc) != nil {
		return nil, 0, err
	}
	return doc, rec.ModifyRevision, nil
}

// readPeer returns a peer, or nil if it has no readable document. This region's own record of the
// peer determines its feed key. The imported document determines the rest, if it has that key and
// arrived after the key was last replaced. Announced addresses take precedence over both.
func readPeer(r state.Reader, id [16]byte, alias uint32) (p *Peer, err error) {
	p = &Peer{ID: id, Alias: alias}
	k := registry.RegionRecordKey(id)
	if p.stored, p.revision, err = readDocument(r, k); err != nil || p.stored == nil {
		return nil, err
	}
	k.Scope = alias
	imported, arrived, err := readDocument(r, k)
	if err != nil {
		return nil, err
	}
	replaced, _, err := state.Get(r, replacedKey(id), 0)
	if err != nil {
		return nil, err
	}
	if p.Doc = p.stored; arrived > replaced.ModifyRevision && bytes.Equal(imported.GetFeedKey(), p.stored.GetFeedKey()) {
		keepGroup(imported, p.stored)
		p.Doc, p.imported = imported, imported
	}
	if p.joined, p.kept, err = readJoinedName(r, id); err != nil {
		return nil, err
	}
	err = p.readAnnounced(r)
	p.outdated = !proto.Equal(p.Doc, p.stored)
	return p, err
}

// keepGroup prevents a peer from becoming a group or ceasing to be one. It could otherwise hide from the list of peers, resist
// its removal, and have servers host it. A stored document without a time is not the peer's own, and may be incomplete.
func keepGroup(imported, stored *pb.Region) {
	if stored.GetUpdated() == nil && stored.GetGroup() == nil {
		return
	}
	imported.Updated = cmp.Or(imported.GetUpdated(), stored.GetUpdated())
	if stored.GetGroup() == nil || imported.GetGroup().GetVersion() <= stored.GetGroup().GetVersion() {
		imported.Group = stored.GetGroup()
	}
}

// Adopt copies the documents that peers replicate, for example with a new name, into the records
// that the API of this region shows.
func (g *Registry) Adopt(ctx context.Context) error {
	peers, _ := g.List()
	for _, p := range peers {
		if err := g.dropAnnounced(ctx, p); err != nil && !local.TooLate(err) {
			return err
		}
		if !p.outdated {
			continue
		}
		value, err := local.Encode(p.Doc)
		if err != nil {
			return err
		}
		// The comparison keeps the write from undoing a concurrent removal or replacement of keys.
		if _, err := g.here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{
			RegionID: p.ID, Value: value, Compare: true, Revision: p.revision,
			Writer: record.Writer{Actor: "federation", Message: "updated from the region's own document"},
		}}); err != nil && !local.TooLate(err) {
			return err
		}
	}
	return nil
}

// RewriteSelf stores the document of this region again.
func (g *Registry) RewriteSelf(ctx context.Context, w record.Writer) error {
	doc, revision, err := g.StoredSelf()
	if err != nil {
		return err
	}
	return g.writeSelf(ctx, doc, revision, w)
}
