// Package acl serves /v1/acl: Consul's tokens, policies, roles, auth methods and binding rules, and its logins.
//
// They are the objects and tokens of a realm of package logins, so they belong to one namespace. A token gets
// native permissions there, which package consulacl derives from its rules.
//
// Invariants:
//
//	I1 no request gives or reveals a token with a permission that the caller lacks
//	I2 a change whose effect on other tokens is open requires all permissions of global-management
//	I3 a token whose policies cannot be read has no permissions
//
// All endpoints are safe for concurrent use.
package acl

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// maxBody fits a policy of the largest size, with its escapes.
const maxBody = 4 * consulacl.MaxRules

// Config holds the dependencies of the endpoints.
type Config struct {
	Logins *logins.Service
	Views  core.Views
}

type api struct{ Config }

type handler = func(context.Context, *endpoint.Request) (endpoint.Response, error)

// Endpoints returns the endpoints, and gives the tokens of cfg.Logins their permissions.
func Endpoints(cfg Config) []endpoint.Endpoint {
	a := &api{cfg}
	cfg.Logins.Register(logins.Consul, a.compile)
	self := rpc.Row("TokenSelf", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug)
	login := rpc.Row("ACLLogin", access.VerbCreate, record.KindToken, core.ClassFree, 4*rpc.Small, slog.LevelInfo).WithoutAuth()
	logout := rpc.Row("ACLLogout", access.VerbGet, access.KindSelf, core.ClassWrite, rpc.Small, slog.LevelInfo)
	ask := rpc.Row("ACLPermissions", access.VerbGet, access.KindConsulACL, core.ClassRead, rpc.Batch, slog.LevelDebug)
	return slices.Concat(
		collection[policy]{a, policies, "ACLPolicy", "policies", a.preparePolicy, a.showPolicy}.endpoints(),
		collection[role]{a, roles, "ACLRole", "roles", a.prepareRole, a.showRole}.endpoints(),
		collection[bindingRule]{a, bindingRules, "ACLBindingRule", "binding-rules", a.prepareBindingRule, a.showBindingRule}.endpoints(),
		a.methodEndpoints(), a.tokenEndpoints(), a.settingsEndpoints(),
		[]endpoint.Endpoint{
			{Verb: http.MethodGet, Path: "/v1/acl/token/self", Row: self, Handle: a.self},
			{Verb: http.MethodGet, Path: "/v1/acl/replication", Row: rename(self, "ACLReplication"), Handle: replication},
			{Verb: http.MethodPost, Path: "/v1/acl/login", Row: login, Handle: a.login},
			{Verb: http.MethodPost, Path: "/v1/acl/logout", Row: logout, Handle: a.logout},
			{Verb: http.MethodPost, Path: "/v1/internal/acl/permissions", Row: ask, Handle: a.permissions},
			writer(http.MethodPut, "bootstrap", "ACLBootstrap", a.bootstrap),
		})
}

func rename(row rpc.Method, name string) rpc.Method {
	row.Name = name
	return row
}

func permission(r *endpoint.Request, verb access.Verb) access.Request {
	return r.Permission(verb, access.KindConsulACL, consulacl.NameACL)
}

// reader returns an endpoint that reads the realm. As a blocking query, it ends at any change of access control.
func (a *api) reader(path, name string, read func(*endpoint.Request, *logins.Realm) (any, error)) endpoint.Endpoint {
	handle := func(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
		if err := r.Caller.Decide(permission(r, access.VerbGet)); err != nil {
			return res, err
		}
		if r.Index > 0 {
			limited, cancel := context.WithTimeout(ctx, r.Wait)
			a.Logins.Realm(logins.Consul, r.Namespace).AwaitChange(limited, r.Index)
			if cancel(); ctx.Err() != nil {
				return res, context.Cause(ctx)
			}
		}
		realm := a.Logins.Realm(logins.Consul, r.Namespace)
		if !r.Stale || !realm.Exists() {
			if realm, err = a.Logins.Latest(ctx, logins.Consul, r.Namespace); err != nil {
				return res, err
			}
		}
		res.Index = max(realm.Index(), 1)
		res.Value, err = read(r, realm)
		return res, err
	}
	row := rpc.Row(name, access.VerbGet, access.KindConsulACL, core.ClassRead, rpc.Small, slog.LevelDebug)
	return endpoint.Endpoint{Verb: http.MethodGet, Path: "/v1/acl/" + path, Row: row, Handle: handle}
}

// writer returns an endpoint that changes the realm.
func writer(method, path, name string, write handler) endpoint.Endpoint {
	verb := access.VerbPut
	if method == http.MethodDelete {
		verb = access.VerbDelete
	}
	handle := func(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
		if err := r.Caller.Decide(permission(r, verb)); err != nil {
			return endpoint.Response{}, err
		}
		if importing(r) {
			if err := requireManagement(r, "an import"); err != nil {
				return endpoint.Response{}, err
			}
		}
		return write(ctx, r)
	}
	row := rpc.Row(name, verb, access.KindConsulACL, core.ClassWrite, maxBody, slog.LevelInfo)
	return endpoint.Endpoint{Verb: method, Path: "/v1/acl/" + path, Row: row, Handle: handle}
}

// importing reports whether a write copies an object from Consul. It then creates or replaces the object with
// the given ID, and accepts what Consul can have stored.
func importing(r *endpoint.Request) bool { return r.Query.Has("import") }

// change commits a change, and returns the realm after it.
func (a *api) change(ctx context.Context, r *endpoint.Request, build func(*logins.Draft) error) (*logins.Realm, error) {
	_, err := a.Logins.Change(ctx, r.Caller, logins.Consul, r.Namespace, build)
	return a.Logins.Realm(logins.Consul, r.Namespace), err
}

// common has the fields of every object. Responses have only the indexes.
type common struct {
	Namespace, Partition string `json:",omitempty"`
	wire.Indexes
}

func (c *common) shared() *common { return c }

func commonOf(object any) *common { return object.(interface{ shared() *common }).shared() }

// decode reads the body of a write into an object that embeds common.
func decode(r *endpoint.Request, v any) error {
	if err := r.Decode(v); err != nil {
		return err
	}
	c := commonOf(v)
	if c.Namespace != "" && c.Namespace != r.Namespace.Namespace || c.Partition != "" && r.Tenant(c.Partition) != r.Namespace.Tenant {
		return invalid("Namespace and Partition must be those of the request: select them with ?ns= and ?partition=")
	}
	*c = common{}
	return nil
}

func invalid(format string, args ...any) error {
	return endpoint.Errorf(http.StatusBadRequest, format, args...)
}

// notFound has the words that clients look for.
func notFound(what string) error {
	return endpoint.Errorf(http.StatusNotFound, "Requested %s does not exist: ACL not found", what)
}

// explain returns an error of validation with the start that Consul's has.
func explain(start string, err error) error {
	if e, ok := fault.As(err); ok && (e.Kind == fault.Invalid || e.Kind == fault.TooLarge) {
		return invalid("%s: %s", start, e.Text())
	}
	return err
}

// replication reports that no datacenter copies the ACLs of another.
func replication(context.Context, *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Value: struct {
		Enabled, Running       bool
		LastSuccess, LastError time.Time
	}{}}, nil
}
