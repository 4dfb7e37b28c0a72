package server

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/api/refusal"
	"supercluster/internal/base/fault"
)

// applyWriteQuery handles the query of a request with a body, which the gateway ignores. The tenant and
// namespace parameters apply, as they do to a read. Any other parameter is rejected, because the client
// would assume that it took effect.
func applyWriteQuery(req proto.Message, query url.Values) error {
	for _, key := range slices.Sorted(maps.Keys(query)) {
		p := queryTargetOf(req.ProtoReflect(), key)
		if p == nil {
			return fault.Field(key, "unknown query parameter").
				WithHint("a request with a body accepts only tenant and namespace in its query, if it has these fields")
		}
		if !p.scope() {
			return fault.Field(key, "is not a query parameter of this request; set %s in the body instead", p.path).WithHint(refusal.TypesHint)
		}
		said := p.in.Get(p.field).String()
		for _, value := range query[key] {
			if value == "" {
				return emptyParameter(key)
			}
			if said != "" && value != said {
				return fault.Field(key, "the query specifies %q, but the request already specifies %q", value, said)
			}
			said = value
		}
		p.in.Set(p.field, protoreflect.ValueOfString(said))
	}
	return nil
}

// queryTarget is the request field that a query parameter refers to.
type queryTarget struct {
	path  string
	in    protoreflect.Message // nil within a list, and where the parameter has a path
	field protoreflect.FieldDescriptor
}

// scope reports whether this is the tenant or the namespace of what the request is about.
func (p *queryTarget) scope() bool {
	return p.in != nil && p.in.IsValid() && p.field.Kind() == protoreflect.StringKind && (p.field.Name() == "tenant" || p.field.Name() == "namespace")
}

// queryTargetOf looks for a parameter in the request, its options and its record. It returns nil if no
// field matches.
func queryTargetOf(req protoreflect.Message, key string) *queryTarget {
	d := req.Descriptor()
	if first, _, dotted := strings.Cut(key, "."); dotted {
		if refusal.Named(d, first) == nil {
			return nil
		}
		return &queryTarget{path: key}
	}
	if f := refusal.Named(d, key); f != nil {
		return &queryTarget{path: string(f.Name()), in: req, field: f}
	}
	// The options stand last, and go first: the message of a record is that of an answer.
	for i := d.Fields().Len() - 1; i >= 0; i-- {
		part := d.Fields().Get(i)
		if part.Message() == nil || part.IsMap() {
			continue
		}
		path := string(part.Name())
		if part.IsList() {
			if f := refusal.Named(part.Message(), key); f != nil {
				return &queryTarget{path: path + "[]." + string(f.Name()), field: f}
			}
			continue
		}
		in := req.Get(part).Message()
		if f := refusal.Named(part.Message(), key); f != nil && f.ContainingOneof() == nil { // the kinds of a resource are no parameters
			return &queryTarget{path: path + "." + string(f.Name()), in: in, field: f}
		}
		if kinds := part.Message().Oneofs(); kinds.Len() > 0 { // a resource has its record one level further down
			kind := in.WhichOneof(kinds.Get(0))
			if kind == nil {
				continue
			}
			if f := refusal.Named(kind.Message(), key); f != nil {
				return &queryTarget{path: path + "." + string(kind.Name()) + "." + string(f.Name()), in: in.Get(kind).Message(), field: f}
			}
		}
	}
	return nil
}
