package registry

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/format"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// Resource says how the resource API names, writes and shows a kind; the zero value: not at all. The field of pb.Resource that holds
// the kind has its name.
type Resource struct {
	// name says what is wrong with a name.
	name func(field, name string) error
	// normal gives a message as it is stored, but for its place. The message is its own.
	normal func(m proto.Message) (proto.Message, error)
	// put makes the write of a message, and gives that as it will be; nil where the store decides a part of it.
	put func(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error)
	// show gives a record as its API does, or nil if it does not decode; without it the value is the message. The view is nil where nobody asks which region is meant.
	show func(v *View, in NamespaceKey, r *record.Record) proto.Message
	// apart is what differs for records of shard 0; nil: the records are in a namespace.
	apart *apart
}

// apart says how records of shard 0 are named and deleted.
type apart struct {
	// in gives what the names of a kind are in: a tenant, a namespace, or nothing.
	in func(tenant, namespace string) NamespaceKey
	// at gives the store's key of the empty name: those of records begin with it.
	at func(v *View, in NamespaceKey) (record.Key, error)
	// all stands for the empty name, where there is a record of it.
	all    string
	remove func(v *View, ref Ref, w Write) (record.Op, error)
}

// Ref names a record that the resource API shows. What its kind is not in is empty.
type Ref struct {
	NamespaceKey
	Kind record.Kind
	Name string
}

// Ref names a config entry as any other record.
func (k ConfigKey) Ref() Ref {
	return Ref{NamespaceKey{k.Tenant, k.Namespace}, record.KindConfig, k.Name}
}

// String names the record for people.
func (r Ref) String() string { return KindOf(r.Kind).Words.One + " " + valid.Quote(r.Name) }

// Missing says that there is no such record, or that there was none at a revision.
func (r Ref) Missing(revision uint64) error {
	e := fault.New(fault.NotFound, "there is no %s", r)
	if revision != 0 {
		e = fault.New(fault.NotFound, "there was no %s at revision %d", r, revision)
	}
	e.Field = "name"
	return e
}

// RefTo names a record of a kind that the resource API has; an empty tenant or namespace stands for `default`.
func RefTo(kind record.Kind, tenant, namespace, name string) Ref {
	if a := KindOf(kind).Resource.apart; a != nil {
		return Ref{a.in(tenant, namespace), kind, name}
	}
	return Ref{NamespaceOf(tenant, namespace), kind, name}
}

// ResourceKinds lists the names of the kinds that the resource API has.
func ResourceKinds() []string {
	var all []string
	for k := range kinds {
		if IsResource(record.Kind(k)) {
			all = append(all, record.Kind(k).Name())
		}
	}
	return all
}

// ResourceKind finds a kind by its name, in one or many, in any letter case.
func ResourceKind(name string) (record.Kind, error) {
	for k := range kinds {
		row := record.Kind(k).Row()
		if IsResource(record.Kind(k)) && (strings.EqualFold(name, row.Name) || strings.EqualFold(name, row.Plural)) {
			return record.Kind(k), nil
		}
	}
	e := fault.Field("kind", "%s is not a valid resource kind", valid.Quote(name))
	for _, k := range []record.Kind{record.KindInstance, record.KindCheck} {
		if strings.EqualFold(name, k.Row().Name) || strings.EqualFold(name, k.Row().Plural) {
			return 0, e.WithHint("use `supercluster service get SERVICE` to show instances and their checks, and `service register` or `service deregister` to change them")
		}
	}
	return 0, e.WithHint("use %s", strings.Join(ResourceKinds(), ", "))
}

// IsResource reports whether the resource API has a kind.
func IsResource(k record.Kind) bool { return KindOf(k).Resource.put != nil }

// NameOf gives the name of a record as the resource API has it.
func NameOf(k *record.Key) string {
	if k.Kind == record.KindRole || k.Kind == record.KindBinding {
		_, name, _ := rbac.SplitName(k.Name)
		return name
	}
	a := KindOf(k.Kind).Resource.apart
	if a == nil || a.all == "" {
		return k.Name
	}
	parts := strings.SplitN(k.Name, "/", 3) // what it is in stands before it
	if name := parts[len(parts)-1]; name != "" {
		return name
	}
	return a.all
}

// ResourceRef names what a message of a resource is about.
func ResourceRef(in *pb.Resource) (Ref, error) {
	kind, m := resourceValue(in)
	if kind == 0 {
		return Ref{}, fault.Field("resource", "does not specify a kind").WithHint("set one of %s", strings.Join(ResourceKinds(), ", "))
	}
	get := func(field protoreflect.Name) string {
		if f := m.Descriptor().Fields().ByName(field); f != nil && f.Kind() == protoreflect.StringKind {
			return m.Get(f).String()
		}
		return ""
	}
	name := get("name")
	if a := KindOf(kind).Resource.apart; a != nil && a.all != "" {
		if name = get("prefix"); name == "" {
			name = a.all
		}
	}
	return RefTo(kind, get("tenant"), get("namespace"), name), nil
}

// FieldOf names the field of pb.Resource that holds a kind.
func FieldOf(k record.Kind) protoreflect.Name {
	return protoreflect.Name(strings.ReplaceAll(k.Name(), "-", "_"))
}

// ResourceOf makes a resource of a message of a kind; nil of nil.
func ResourceOf(k record.Kind, m proto.Message) *pb.Resource {
	if m == nil {
		return nil
	}
	out := &pb.Resource{}
	fields := out.ProtoReflect().Descriptor().Fields()
	out.ProtoReflect().Set(fields.ByName(FieldOf(k)), protoreflect.ValueOfMessage(m.ProtoReflect()))
	return out
}

// resourceValue gives the message of a resource and its kind; 0: it has none.
func resourceValue(in *pb.Resource) (record.Kind, protoreflect.Message) {
	if c := in.GetConfig(); c != nil { // the most frequent write skips the reflection
		return record.KindConfig, c.ProtoReflect()
	}
	m := in.ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().ByName("value"))
	if field == nil {
		return 0, nil
	}
	return record.KindNamed(strings.ReplaceAll(string(field.Name()), "_", "-")), m.Get(field).Message()
}

// Historic is a message that says where it stands in the history of the store, and where it was written.
type Historic interface {
	GetMeta() *pb.Meta
	GetSource() *pb.Source
}

// regional is a message of what has no home: it was written here.
type regional struct{ dated }

type dated interface{ GetMeta() *pb.Meta }

func (regional) GetSource() *pb.Source { return nil }

// ResourceRecord gives what every kind says of its record. nil: it is of no kind.
func ResourceRecord(r *pb.Resource) Historic {
	kind, m := resourceValue(r)
	if kind == 0 {
		return nil
	}
	if h, ok := m.Interface().(Historic); ok {
		return h
	}
	if o, ok := m.Interface().(originated); ok {
		return withOrigin{o}
	}
	return regional{m.Interface().(dated)}
}

// ResourceKey is the store's key of a record; unknown tenants and namespaces, and bad names, are errors.
func ResourceKey(v *View, ref Ref) (record.Key, error) {
	key, err := keyIn(v, ref)
	if err != nil {
		return record.Key{}, err
	}
	res := &KindOf(ref.Kind).Resource
	if err := res.name("name", ref.Name); err != nil {
		return record.Key{}, err
	}
	if res.apart == nil || ref.Name != res.apart.all {
		key.Name += ref.Name
	}
	return key, nil
}

// keyIn gives the key with which those of the records begin that are where a reference says.
func keyIn(v *View, ref Ref) (record.Key, error) {
	if a := KindOf(ref.Kind).Resource.apart; a != nil {
		return a.at(v, ref.NamespaceKey)
	}
	_, ids, err := v.resolve("", ref.Tenant, ref.Namespace)
	return ids.key(ref.Kind, ""), err
}

// ResourceRange is the store's range of the records of a kind and namespace with a prefix.
func ResourceRange(v *View, ref Ref) (record.Range, error) {
	k, err := keyIn(v, ref)
	if err != nil {
		return record.Range{}, err
	}
	if err := valid.Text("prefix", ref.Name, valid.MaxConfigName); err != nil {
		return record.Range{}, err
	}
	from := k.Name + ref.Name
	return record.Range{
		Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind, Scope: k.Scope, From: from, To: record.PrefixEnd(from),
	}, nil
}

// PutResourceOp writes a resource of any kind. The message it gives is what will be there, without its place in history; nil where the store
// decides a part of it.
func PutResourceOp(v *View, in *pb.Resource, c Condition, w Write) (record.Op, proto.Message, error) {
	kind, m := resourceValue(in)
	if kind == 0 {
		_, err := ResourceRef(in)
		return record.Op{}, nil, err
	}
	if err := c.check(); err != nil {
		return record.Op{}, nil, err
	}
	op, out, err := KindOf(kind).Resource.put(v, m.Interface(), c, w)
	if err == nil && c.CreateOnly && op.Txn != nil {
		key := op.Txn.Then[0].Key
		op.Txn.Compare, op.Txn.Else = []record.Compare{absent(key)}, []record.TxnOp{peek(key)}
	}
	if _, traffic := m.Interface().(TrafficPolicy); traffic && err == nil {
		err = stage(v, op.Txn, c)
	}
	return op, out, err
}

// Viewed reports whether views show a kind, so that a write of it is shown here once the view has come that far.
func Viewed(k record.Kind) bool { return KindOf(k).View.set != nil }

// Normal gives a message of a kind as its resource will have it.
func Normal(k record.Kind, m proto.Message) (proto.Message, error) {
	return KindOf(k).Resource.normal(proto.Clone(m))
}

func normalServiceResource(m proto.Message) (proto.Message, error) {
	return m, normalService(m.(*pb.Service))
}

func normalRouteResource(m proto.Message) (proto.Message, error) {
	return m, normalRoute(m.(*pb.Route))
}

func normalConfigResource(m proto.Message) (proto.Message, error) {
	c := m.(*pb.Config)
	c.Format = format.OrText(c.GetFormat())
	return c, nil
}

func putServiceResource(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	return PutServiceOp(v, m.(*pb.Service), c.ExpectRevision, w)
}

func putRouteResource(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	return PutRouteOp(v, m.(*pb.Route), c.ExpectRevision, w)
}

func putConfigResource(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	return PutConfigOp(v, m.(*pb.Config), c, w)
}

func showConfig(_ *View, in NamespaceKey, r *record.Record) proto.Message {
	return ConfigAnswer(in.Config(r.Key.Name), "", *r)
}

// DeleteResourceOp removes a record. Outcome tells if there was none.
func DeleteResourceOp(v *View, ref Ref, expect uint64, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	key, err := ResourceKey(v, ref)
	if err != nil {
		return record.Op{}, err
	}
	if a := KindOf(ref.Kind).Resource.apart; a != nil {
		if expect != 0 {
			return record.Op{}, unconditional(ref.Kind)
		}
		return a.remove(v, ref, w)
	}
	compare, otherwise := expecting(key, expect)
	then := []record.TxnOp{remove(key)}
	if IsTrafficKind(ref.Kind) {
		then = append(then, remove(rolloutKey(key)))
	}
	if ref.Kind == record.KindSecret {
		if err := removableSecret(v, ref); err != nil {
			return record.Op{}, err
		}
		then = append(then, removeRange(SecretValues(key)))
	}
	op := w.txn(key.Tenant, record.ShardData, compare, then, otherwise)
	if IsTrafficKind(ref.Kind) {
		err = protectPending(v, op.Txn, ref, key, Condition{ExpectRevision: expect, AtOnce: true}, false)
	}
	return op, err
}

// unconditional refuses a condition for an operation that has none.
func unconditional(k record.Kind) error {
	return fault.Field("expect_revision", "is not supported for a %s", k.Name()).WithHint("remove it")
}

// ResourceAnswer gives a record as the resource API shows it; without a source as it is written. A deletion has only names, revisions and
// who did it.
func ResourceAnswer(v *View, in NamespaceKey, source *pb.Source, r *record.Record) (*pb.Resource, error) {
	out := &pb.Resource{Author: r.Attributes.Writer.Actor, Message: r.Attributes.Writer.Message}
	if t := r.Attributes.Writer.Time; t != 0 {
		out.Time = timestamppb.New(time.Unix(0, t))
	}
	m := out.ProtoReflect()
	field := m.Descriptor().Fields().ByName(FieldOf(r.Key.Kind))
	value := m.NewField(field).Message()
	switch show := KindOf(r.Key.Kind).Resource.show; {
	case show != nil:
		m := show(v, in, r)
		if m == nil {
			return nil, fault.New(fault.Corrupt, "cannot decode the stored %s", thing(r.Key))
		}
		value = m.ProtoReflect()
	case !r.Deleted:
		if err := proto.Unmarshal(r.Value, value.Interface()); err != nil {
			return nil, fault.Wrap(fault.Corrupt, err, "cannot decode the stored %s", thing(r.Key))
		}
	}
	set := func(name protoreflect.Name, v protoreflect.Value) {
		if f := value.Descriptor().Fields().ByName(name); f != nil {
			value.Set(f, v)
		}
	}
	set("tenant", protoreflect.ValueOfString(in.Tenant))
	set("namespace", protoreflect.ValueOfString(in.Namespace))
	set("name", protoreflect.ValueOfString(NameOf(&r.Key)))
	if source != nil {
		set("meta", protoreflect.ValueOfMessage(metaOf(r).Answer(v.RegionOf(r)).ProtoReflect()))
		set(SourceField(value.Descriptor()), protoreflect.ValueOfMessage(source.ProtoReflect()))
	}
	m.Set(field, protoreflect.ValueOfMessage(value))
	return out, nil
}
