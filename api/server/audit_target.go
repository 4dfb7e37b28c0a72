package server

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/audit"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// target is the resource that a request names. The audit log uses it for calls that ended before
// their handler authorized a specific resource.
type target struct {
	kind, tenant, namespace, name string
	// scoped is set if an empty tenant means the default tenant.
	scoped bool
}

// targetFrom builds a target from the fields of a request.
func targetFrom(field func(name string) string) target {
	t := target{kind: field("kind"), tenant: field("tenant"), namespace: field("namespace")}
	if t.name = cmp.Or(field("name"), field("service"), field("prefix"), field("region"), field("issuer")); field("service") != "" && field("id") != "" {
		t.name += "/" + field("id")
	}
	return t
}

// targetOf returns the target of a decoded request, which may be nil.
func targetOf(request any) target {
	if m, ok := request.(proto.Message); ok {
		return targetIn(m.ProtoReflect(), 2)
	}
	return target{}
}

// targetIn reads the names in a message, or in the resource that is its first field.
func targetIn(m protoreflect.Message, depth int) target {
	fields := m.Descriptor().Fields()
	t := targetFrom(func(name string) string {
		if f := fields.ByName(protoreflect.Name(name)); f != nil && f.Kind() == protoreflect.StringKind && !f.IsList() {
			return m.Get(f).String()
		}
		return ""
	})
	tenant := fields.ByName("tenant")
	if t.scoped = tenant != nil && tenant.Kind() == protoreflect.StringKind; t != (target{}) || depth == 0 || fields.Len() == 0 {
		return t
	}
	f := fields.Get(0)
	if oneof := f.ContainingOneof(); oneof != nil {
		f = m.WhichOneof(oneof)
	}
	if f == nil || f.Message() == nil || f.IsList() || f.IsMap() {
		return t
	}
	if t = targetIn(m.Get(f).Message(), depth-1); f.ContainingOneof() != nil {
		t.kind = strings.ReplaceAll(string(f.Name()), "_", "-")
	}
	return t
}

// decodeTarget returns a function that decodes a request without running its handler.
func decodeTarget(ctx context.Context, u *unaryMethod, decode func(*envelope) error) func() target {
	return func() (t target) {
		_, _ = u.call(u.impl, ctx, func(req any) error {
			in := envelope{msg: req}
			if decode(&in) == nil && in.err == nil {
				t = targetOf(req)
			}
			return errors.ErrUnsupported
		}, nil)
		return t
	}
}

// urlTarget returns a function that reads the target from the URL of an HTTP request.
func urlTarget(r *http.Request, params map[string]string) func() target {
	return func() target {
		query := r.URL.Query()
		for key, value := range params {
			query.Set(key[strings.LastIndexByte(key, '.')+1:], value)
		}
		return targetFrom(query.Get)
	}
}

func (s *Server) describeTarget(c *call, e *audit.Entry, t target) {
	if c.row.etcd {
		t.tenant, t.namespace = c.Selected.Tenant, c.Selected.Namespace
	}
	if c.row.Kind == nil || c.row.Kind == access.KindConfig {
		e.Kind = cmp.Or(t.kind, e.Kind)
	}
	if e.Kind == access.KindTenant.Name() {
		t.tenant = cmp.Or(t.tenant, t.name)
	} else if t.scoped && c.row.Verb != access.VerbList {
		t.tenant = registry.NamespaceOf(t.tenant, "").Tenant
	}
	if rbac.IsUUID(t.name) && s.maybeToken(t.name) { // a SecretID of Consul
		t.name = "<hidden>"
	}
	e.Tenant, e.Namespace, e.Names = t.tenant, t.namespace, appendName(nil, t.name)
	e.TenantUID = s.auditTenant(c, t.tenant, false)
}
