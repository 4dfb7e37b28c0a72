package owned

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// item is a document, or an obsolete record, during a pass. Its State is empty while it waits to be written.
type item struct {
	key
	Document
	Result
	// index is the position among the documents.
	index int
}

// pass is one attempt to make the records equal to the documents.
type pass struct {
	*Set
	items  []*item
	wanted map[key]*item
	// blocker is the first policy or certificate that could not be written.
	blocker *item
	// down has the homes that did not respond. The empty name stands for those of new records.
	down map[string]error
	// again is set if another pass may get further.
	again bool
	// cannotPark is set if the region has rejected a placeholder.
	cannotPark bool
	changed    bool
	leftover   error
}

func (s *Set) newPass(documents []Document) *pass {
	p := &pass{Set: s, wanted: make(map[key]*item, len(documents)), down: map[string]error{}}
	for i, d := range documents {
		ref, _ := registry.ResourceRef(d.Resource) // without a kind, it is not among Kinds
		x := &item{key: key{ref.Kind, ref.Name}, Document: d, index: i}
		p.items = append(p.items, x)
		switch {
		case !slices.Contains(s.config.Kinds, ref.Kind) || ref.NamespaceKey != registry.NamespaceOf(s.config.Tenant, s.config.Namespace):
			p.decide(x, Rejected, "the document is of another kind, tenant or namespace than this owner may write")
		case p.wanted[x.key] != nil:
			p.decide(x, Rejected, fmt.Sprintf("an earlier document also describes the %s", ref))
		default:
			p.wanted[x.key] = x
			p.compare(x)
		}
	}
	return p
}

func (p *pass) run(ctx context.Context) {
	obsolete := p.obsolete()
	pending := p.pending(obsolete)
	if p.interdependent(pending, obsolete) {
		pending = p.writeTogether(ctx, pending, obsolete)
	}
	for _, x := range pending {
		if p.again && x.State == "" {
			p.decide(x, Unreachable, "someone else is changing the same records")
		}
	}
	if p.writeSeparately(ctx, pending); !p.again {
		p.prune(ctx, obsolete)
	}
}

func exposes(kind record.Kind) bool { return kind.Row().Effect == record.Exposes }

func (p *pass) decide(x *item, state State, message string) {
	x.State, x.Message = state, message
	if state != Written && !exposes(x.kind) && (p.blocker == nil || x.index < p.blocker.index) {
		p.blocker = x
	}
}

// waits reports whether an item is still to be written, and holds it if it follows the blocker.
func (p *pass) waits(x *item) bool {
	if b := p.blocker; x.State == "" && exposes(x.kind) && b != nil && b.index < x.index {
		p.decide(x, Held, fmt.Sprintf("the %s must be written first", registry.Ref{Kind: b.kind, Name: b.name}))
	}
	return x.State == ""
}

// compare decides on an item if that needs no call.
func (p *pass) compare(x *item) {
	switch e := p.entries[x.key]; {
	case x.Keep:
		p.decide(x, Kept, "")
	case e.exists() && !e.isOurs():
		p.decide(x, NotOurs, notOurs(x.key, e.owner))
	case e.isOurs() && e.has(x):
		p.decide(x, Written, "")
	default:
		if _, err := normal(x.kind, x.Resource); err != nil {
			p.decide(x, Rejected, fault.TextOf(err))
		}
	}
}

func notOurs(k key, owner string) string {
	return fmt.Sprintf("the %s already exists and belongs to %s", registry.Ref{Kind: k.kind, Name: k.name}, cmp.Or(owner, "someone else"))
}

// has reports whether a write of the item would change nothing.
func (e *entry) has(x *item) bool {
	if e.secrets != x.Secrets || e.markAge >= maxMarkAge || e.rolling {
		return false
	}
	if e.matches != x.Resource && !proto.Equal(e.matches, x.Resource) && !Equivalent(x.kind, e.stored, x.Resource) {
		return false
	}
	e.matches = x.Resource
	return true
}

// pending returns the items to write. One that has failed is tried again after a pause, or along with
// another change to its kind, which may have been in its way.
func (p *pass) pending(obsolete []*item) (pending []*item) {
	changing := map[record.Kind]bool{}
	for _, x := range obsolete {
		changing[x.kind] = true
	}
	var paused []*item
	for _, x := range p.items {
		switch f, failed := p.failures[x.key]; {
		case x.State != "":
		case failed && p.config.Now().Before(f.until) && f.document.Secrets == x.Secrets && proto.Equal(f.document.Resource, x.Resource):
			paused = append(paused, x)
		default:
			changing[x.kind] = true
		}
	}
	for _, x := range paused {
		if f := p.failures[x.key]; f.State != Rejected || !changing[x.kind] {
			p.decide(x, f.State, f.Message)
		}
	}
	return slices.DeleteFunc(slices.Clone(p.items), func(x *item) bool { return !p.waits(x) })
}

// obsolete returns the owner's records that no document describes, routes first and certificates last.
func (p *pass) obsolete() (all []*item) {
	for k, e := range p.entries {
		if p.wanted[k] == nil && (e.isOurs() || e.rolling) {
			all = append(all, &item{key: k, Document: Document{Resource: e.stored}})
		}
	}
	rank := func(x *item) int { return -slices.Index([]record.Kind{record.KindGateway, record.KindRoute}, x.kind) }
	slices.SortFunc(all, func(a, b *item) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), registry.CompareDocuments(b.kind, a.kind), cmp.Compare(a.name, b.name))
	})
	return all
}

func messageOf(kind record.Kind, r *pb.Resource) proto.Message {
	m := r.ProtoReflect()
	return m.Get(m.Descriptor().Fields().ByName(registry.FieldOf(kind))).Message().Interface()
}

// normal returns the message of a resource with its defaults, and without what the region adds.
func normal(kind record.Kind, r *pb.Resource) (proto.Message, error) {
	m, err := registry.Normal(kind, messageOf(kind, r))
	if err != nil {
		return nil, err
	}
	of := m.ProtoReflect().Descriptor()
	for _, name := range []protoreflect.Name{"tenant", "namespace", "meta", registry.SourceField(of)} {
		if f := of.Fields().ByName(name); f != nil {
			m.ProtoReflect().Clear(f)
		}
	}
	switch m := m.(type) {
	case *pb.Config:
		m.Digest, m.Author, m.Time, m.Message = "", "", nil, ""
	case *pb.TLSCertificate:
		slices.Sort(m.GetRegions())
	}
	return m, nil
}

// equivalent reports whether two resources are stored alike. A private key needs no comparison, because it must fit the chain.
// Equivalent reports whether two documents of a kind give the same record.
func Equivalent(kind record.Kind, a, b *pb.Resource) bool {
	x, errX := normal(kind, a)
	y, errY := normal(kind, b)
	return errX == nil && errY == nil && proto.Equal(x, y)
}
