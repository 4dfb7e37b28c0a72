package document

import (
	"cmp"
	"strconv"
	"strings"

	"buf.build/go/protovalidate"
	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/refusal"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/region/record"
	"supercluster/registry"
)

// Scope is the tenant and namespace of documents that specify none.
type Scope struct{ Tenant, Namespace string }

// Fill sets the tenant and namespace of a message where it has none.
func (s Scope) Fill(m proto.Message) {
	fields := m.ProtoReflect().Descriptor().Fields()
	tenant, namespace := fields.ByName("tenant"), fields.ByName("namespace")
	fill := func(f protoreflect.FieldDescriptor, text string) {
		if f != nil && !m.ProtoReflect().Has(f) {
			m.ProtoReflect().Set(f, protoreflect.ValueOfString(text))
		}
	}
	if namespace == nil { // the tenant is part of the name of such a record
		fill(tenant, cmp.Or(s.Tenant, registry.DefaultTenant))
	}
	fill(tenant, s.Tenant)
	fill(namespace, s.Namespace)
}

// Prepared is a valid document, ready to be sent.
type Prepared struct {
	Kind record.Kind
	// Name identifies the record in messages.
	Name     string
	Message  proto.Message
	Line     int
	Warnings []string
}

// Prepare converts a document to the message of its kind, and runs the validation that does not
// depend on stored records. It can be called only once for a document.
func (d Document) Prepare(scope Scope) (Prepared, error) {
	return d.prepare(scope, registry.CheckWrite)
}

// PrepareShort is Prepare for a caller that passes a route with `to` to registry.ExpandRoute.
func (d Document) PrepareShort(scope Scope) (Prepared, error) {
	return d.prepare(scope, func(m proto.Message) error {
		if r, ok := m.(*pb.Route); ok && registry.IsShortRoute(r) {
			_, err := registry.ExpandRoute(r)
			return err
		}
		return registry.CheckWrite(m)
	})
}

func (d Document) prepare(scope Scope, check func(proto.Message) error) (Prepared, error) {
	if err := d.scalars("kind"); err != nil {
		return Prepared{}, err
	}
	kind, at := d.take("kind")
	p := Prepared{Kind: record.KindNamed(strings.ToLower(kind)), Line: d.node.Line}
	row := registry.KindOf(p.Kind).Document
	if row == nil {
		return Prepared{}, d.unknownKind(kind, at)
	}
	p.Message = row.New()
	if err := d.Message(p.Message); err != nil {
		return Prepared{}, err
	}
	p.Warnings = d.ignored(p.Message)
	if b, ok := p.Message.(*pb.Binding); ok && len(b.GetNamespaces()) == 0 && scope.Namespace != "" && scope.Namespace != registry.DefaultNamespace {
		p.Warnings = append(p.Warnings, "the binding covers the whole tenant, not only namespace "+strconv.Quote(scope.Namespace)+": set `namespaces` to limit it")
	}
	scope.Fill(p.Message)
	if d.Adjust != nil {
		d.Adjust(d.File, p.Message)
	}
	p.Name = row.Name(p.Message)
	return p, d.validate(p, check)
}

func (d Document) validate(p Prepared, check func(proto.Message) error) error {
	invalid := func(field, text string) error {
		cause := fault.New(fault.Invalid, "%s:%d: %s %s: %s", d.File, p.Line, p.Kind.Name(), p.Name, text)
		return &positionError{cause, nodeAt(d.node, field), text}
	}
	if err := protovalidate.Validate(p.Message); err != nil {
		broken := refusal.Rules(p.Message, err)
		var why []string
		for _, e := range broken {
			why = append(why, e.Text())
		}
		return invalid(broken[0].Field, strings.Join(why, "; "))
	}
	if err := check(p.Message); err != nil {
		var field string
		if e, ok := fault.As(err); ok {
			field = strings.TrimPrefix(e.Field, string(registry.FieldOf(p.Kind))+".")
		}
		return invalid(field, WithoutKind(p.Kind.Name(), err.Error()))
	}
	return nil
}

// CommandFor says which command handles keys, leases or locks, which are not resources. It returns "" for
// other kinds.
func CommandFor(kind string) string {
	switch strings.TrimSuffix(strings.ToLower(kind), "s") {
	case "kv", "key":
		return "use `supercluster kv` to get, put, list and delete keys"
	case "lease":
		return "use `supercluster lease` to grant, list and revoke leases"
	case "lock":
		return "use `supercluster locks` to show locks, and `supercluster lock` to hold one"
	}
	return ""
}

func (d Document) unknownKind(kind string, at *yaml.Node) error {
	known := registry.DocumentKinds(record.Kind.Name)
	if kind == "" {
		return d.fail(d.node, `"kind" is required: use one of %s`, strings.Join(known, ", "))
	}
	if hint := CommandFor(kind); hint != "" {
		return d.fail(at, "the kind %s has no documents: %s", kind, hint)
	}
	// Short names are all near each other: a kind `zone` of a later version is no misspelling of `role`.
	if near := config.Nearest(strings.ToLower(kind), known); near != "" && (len(near) > 4 || strings.EqualFold(near[:1], kind[:1])) {
		return d.fail(at, "unknown kind %q; did you mean %q?", kind, near)
	}
	return d.fail(at, "unknown kind %q; this version supports %s", kind, strings.Join(known, ", "))
}

// Resource converts a document to a resource of the given kind and name, which the document can
// omit. It also returns warnings.
func (d Document) Resource(kind record.Kind, name string, scope Scope) (*pb.Resource, []string, error) {
	if err := d.scalars("kind", "name"); err != nil {
		return nil, nil, err
	}
	if said, at := d.take("kind"); said != "" && !strings.EqualFold(said, kind.Name()) {
		return nil, nil, d.fail(at, "the document's kind is %s, not %s", said, kind.Name())
	}
	if said, at := d.take("name"); said != "" && said != name {
		return nil, nil, d.fail(at, "the document's name is %s, not %s", said, name)
	}
	m := registry.KindOf(kind).Document.New()
	if err := d.Message(m); err != nil {
		return nil, nil, err
	}
	if err := registry.RejectShortRoute(m); err != nil {
		return nil, nil, d.fail(d.node, "%s", WithoutKind(kind.Name(), err.Error()))
	}
	fields := m.ProtoReflect().Descriptor().Fields()
	field := fields.ByName("name")
	if field == nil { // the name of a placement is its prefix
		field, name = fields.ByName("prefix"), strings.TrimPrefix(name, "/")
		if at := child(d.node, "prefix"); at != nil && strings.TrimPrefix(at.Value, "/") != name {
			return nil, nil, d.fail(at, "the document's prefix is %q, not %q", at.Value, name)
		}
	}
	warnings := d.ignored(m)
	m.ProtoReflect().Set(field, protoreflect.ValueOfString(name))
	scope.Fill(m)
	return registry.ResourceOf(kind, m), warnings, nil
}
