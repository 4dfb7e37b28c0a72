package registry

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// Document is how people write a record of a kind in a file.
type Document interface {
	// New gives an empty message of the kind.
	New() proto.Message
	// Name is what people call the record of a message.
	Name(m proto.Message) string
	// Method is the call that writes one: service and method of the API.
	Method() string
	// judges reports whether records of the kind say what others of their namespace may hold, or are named by them.
	judges() bool
	// check reports whether a message is of the kind, and what is wrong with it.
	check(m proto.Message) (mine bool, err error)
}

// document is that of a message.
type document[M proto.Message] struct {
	method string
	name   func(M) string
	valid  func(M) error
	judge  bool
}

func (d document[M]) judges() bool { return d.judge }

func (d document[M]) New() proto.Message {
	var none M
	return none.ProtoReflect().New().Interface()
}

func (d document[M]) Name(m proto.Message) string { return d.name(m.(M)) }

func (d document[M]) Method() string { return d.method }

func (d document[M]) check(m proto.Message) (bool, error) {
	mine, ok := m.(M)
	if !ok {
		return false, nil
	}
	return true, d.valid(mine)
}

// CompareDocuments orders kinds as their records are to be written: what others are in comes first, then what judges them,
// then policies, intentions and consumers, so that no route, gateway or instance is served without them.
func CompareDocuments(a, b record.Kind) int {
	if a == b {
		return 0
	}
	rank := func(k record.Kind) int {
		switch d := KindOf(k).Document; {
		case k < record.FirstDataKind:
			return 0
		case d != nil && d.judges():
			return 1
		case IsTrafficKind(k) || k == record.KindConsumer || k == record.KindIntention:
			return 2
		default:
			return 3
		}
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
}

// DocumentKinds gives a word for each kind that people write in files, in the order in which they are written.
func DocumentKinds(word func(record.Kind) string) []string {
	var all []record.Kind
	for i := range kinds {
		if kinds[i].Document != nil {
			all = append(all, record.Kind(i))
		}
	}
	slices.SortFunc(all, CompareDocuments)
	words := make([]string, len(all))
	for i, k := range all {
		words[i] = word(k)
	}
	return words
}

// CheckWrite says what is wrong with a record that is to be written, as its write would, but for what depends on other
// records: whether its tenant and namespace exist.
func CheckWrite(m proto.Message) error {
	for i := range kinds {
		if d := kinds[i].Document; d != nil {
			if mine, err := d.check(m); mine {
				return err
			}
		}
	}
	return fault.New(fault.Invalid, "%s is not a writable record type", m.ProtoReflect().Descriptor().Name())
}

func validTenant(m *pb.Tenant) error {
	_, _, err := CreateTenantOp(m, [16]byte{}, Write{})
	return err
}

func validNamespace(m *pb.Namespace) error {
	if err := valid.Label("namespace.tenant", NamespaceOf(m.GetTenant(), "").Tenant); err != nil {
		return err
	}
	if err := valid.UnreservedLabel("namespace.name", m.GetName()); err != nil {
		return err
	}
	if m.GetSurvive() != pb.Survive_SURVIVE_REGION && (len(m.GetRegions()) > 0 || m.GetWitness() != "") {
		return fault.Field("namespace.survive", "must be region if regions or witness is set")
	}
	return valid.Text("namespace.description", m.GetDescription(), MaxDescription)
}

func namespaceName(m *pb.Namespace) string {
	return NamespaceOf(m.GetTenant(), "").Tenant + "/" + m.GetName()
}

func validService(m *pb.Service) error { return inPlace("service", m, normalService(proto.CloneOf(m))) }

func validInstance(m *pb.Instance) error {
	_, err := normalInstance(m, NamespaceOf(m.GetTenant(), m.GetNamespace()))
	return inPlace("instance", m, err)
}

// instanceTitle names an instance before it has an id.
func instanceTitle(m *pb.Instance) string {
	id := m.GetId()
	if id == "" {
		id = m.GetAddress() + "-" + strconv.FormatUint(uint64(m.GetPort()), 10)
	}
	return InstanceName(m.GetService(), id)
}

func validConfig(m *pb.Config) error {
	err := valid.ConfigName("config.name", m.GetName())
	if err == nil {
		_, _, err = putConfig("config", record.Key{}, m.GetFormat(), m.GetValue())
	}
	return inPlace("config", m, err)
}

type placed interface {
	GetTenant() string
	GetNamespace() string
}

// inPlace gives the error of a record, or else that of the names of its tenant and namespace.
func inPlace(message string, m placed, err error) error {
	if err != nil {
		return err
	}
	k := NamespaceOf(m.GetTenant(), m.GetNamespace())
	if err := valid.Label(message+".tenant", k.Tenant); err != nil {
		return err
	}
	return valid.UnreservedLabel(message+".namespace", k.Namespace)
}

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

// ItemIn returns the item of a resource whose record is known. Its message is nil if the resource is empty.
func ItemIn(ref Ref, in *pb.Resource) Item {
	if kind, m := resourceValue(in); kind != 0 {
		return Item{ref, m.Interface()}
	}
	return Item{Ref: ref}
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
// placements, backup schedules, roles and bindings cannot: they are in the system shard.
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
