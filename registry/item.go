package registry

import (
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// Item is one document of a file: a resource or an instance, and the record that it names.
type Item struct {
	Ref
	Message proto.Message
}

// ItemOf names the record of a message of a kind that has documents.
func ItemOf(kind record.Kind, m proto.Message) Item {
	in, ok := m.(*pb.Instance)
	if !ok {
		ref, _ := ResourceRef(ResourceOf(kind, m)) // every other kind of document is a resource
		return Item{ref, m}
	}
	at := NamespaceOf(in.GetTenant(), in.GetNamespace())
	if normal, err := normalInstance(in, at); err == nil {
		in = normal // it has the id that the server would choose
	}
	return Item{Ref{at, kind, instanceTitle(in)}, m}
}

// ItemsOf returns the items of a request. No two may name the same record.
func ItemsOf(documents []*pb.Document) ([]Item, error) {
	items, first := make([]Item, len(documents)), make(map[Ref]int, len(documents))
	for i, d := range documents {
		kind, m := resourceValue(d.GetResource())
		switch {
		case d.GetInstance() != nil:
			items[i] = ItemOf(record.KindInstance, d.GetInstance())
		case kind != 0:
			items[i] = ItemOf(kind, m.Interface())
		default:
			return nil, fault.Field(valid.Indexed("documents", i), "has neither a resource nor an instance")
		}
		if other, twice := first[items[i].Ref]; twice {
			return nil, fault.Field(valid.Indexed("documents", i), "writes %s, which %s also writes",
				items[i].Ref, valid.Indexed("documents", other)).WithHint("remove one of the documents")
		}
		first[items[i].Ref] = i
	}
	return items, nil
}

// Resource returns the item as a resource; nil for an instance.
func (x Item) Resource() *pb.Resource {
	if !IsResource(x.Kind) {
		return nil
	}
	return ResourceOf(x.Kind, x.Message)
}

// Document returns the item as requests carry it.
func (x Item) Document() *pb.Document {
	if in, ok := x.Message.(*pb.Instance); ok {
		return &pb.Document{Value: &pb.Document_Instance{Instance: in}}
	}
	return &pb.Document{Value: &pb.Document_Resource{Resource: x.Resource()}}
}

// Transactional reports whether the item can share a transaction with others. Tenants, namespaces,
// placements and backup schedules cannot: they are in the system shard.
func (x Item) Transactional() bool { return x.Kind >= record.FirstDataKind }

// InDocument returns an error about the document with an index in its request.
func InDocument(index int, err error) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	c := *e
	if c.Field = valid.Indexed("documents", index); e.Field != "" {
		c.Field += "." + e.Field
	}
	return &c
}
