// Package query stores and executes Consul's prepared queries, and serves /v1/query.
//
// A query is one record of its region, with its definition as JSON. It is read from the view, so
// that DNS can execute it without I/O. A failover reads this region's replicas of the others.
//
// Invariants:
//
//	I1 no two queries of a namespace have the same name in any letter case
//	I2 the token of a definition is never stored; an execution has the permissions of its caller
//	I3 a query never selects instances of another tenant
//	I4 HTTP does not show a query whose session has ended, except in a stale or blocked list; those and DNS
//	   show it until the next sweep
//
// All methods are safe for concurrent use.
package query

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
)

// Config holds the dependencies of Queries.
type Config struct {
	Core     *core.Core
	Region   core.Region
	Views    core.Views
	Follower core.Follower
	Catalog  *catalog.Catalog
	// Reach orders the other regions by distance. If it is nil, they are ordered by name.
	Reach func() *plan.Reach
	// Node is the name of this server.
	Node string
	Log  *slog.Logger
}

// Queries are the prepared queries of all namespaces.
type Queries struct {
	cfg         Config
	directories directories
	changes     *changes
	// writing admits one write at a time, because concurrent writes conflict.
	writing chan struct{}
}

// New returns the queries. It starts nothing.
func New(cfg Config) *Queries {
	if cfg.Reach == nil {
		cfg.Reach = func() *plan.Reach { return nil }
	}
	return &Queries{
		cfg: cfg, directories: directories{all: map[registry.NamespaceKey]*directory{}},
		changes: newChanges(cfg.Follower), writing: make(chan struct{}, 1),
	}
}

// Tasks returns the background work. Each function blocks until its context ends.
func (q *Queries) Tasks() []func(context.Context) error {
	return []func(context.Context) error{q.changes.run, q.runSweeps}
}

// Endpoints returns the endpoints under /v1/query.
func (q *Queries) Endpoints() []endpoint.Endpoint {
	const kind = record.KindPreparedQuery
	write := func(name string, verb access.Verb) rpc.Method {
		return rpc.Row(name, verb, kind, core.ClassWrite, maxBodyBytes, slog.LevelInfo).OrAnyGrant()
	}
	list := rpc.Row("PreparedQueryList", access.VerbList, kind, core.ClassRead, rpc.Small, slog.LevelDebug).OrAnyGrant()
	read := rpc.Row("PreparedQueryRead", access.VerbGet, kind, core.ClassRead, rpc.Small, slog.LevelDebug).
		OrOn(access.VerbList, access.KindInstance).AlsoOn(access.VerbDiscover, access.KindService).OrAnyGrant()
	return []endpoint.Endpoint{
		{Verb: http.MethodPost, Path: "/v1/query", Row: write("PreparedQueryCreate", access.VerbPut), Handle: q.create},
		{Verb: http.MethodGet, Path: "/v1/query", Row: list, Handle: q.list},
		{Verb: http.MethodGet, Path: "/v1/query/", Row: read, Replicated: true, Handle: q.read},
		{Verb: http.MethodPut, Path: "/v1/query/", Row: write("PreparedQueryUpdate", access.VerbPut), Handle: q.update},
		{Verb: http.MethodDelete, Path: "/v1/query/", Row: write("PreparedQueryDelete", access.VerbDelete), Handle: q.remove},
	}
}

// permission returns the request for a verb on the query with a name. A query without one has the empty name.
// Roles name a query in lower case, and Consul's rules as it is spelled.
func permission(r *endpoint.Request, verb access.Verb, name string) access.Request {
	if !r.HasConsulToken() {
		name = strings.ToLower(name)
	}
	return r.Permission(verb, record.KindPreparedQuery, name)
}

// admit rejects a caller who has a verb on no query of the namespace, before it can learn which exist.
func admit(r *endpoint.Request, verb access.Verb) error {
	anywhere := permission(r, verb, "")
	anywhere.Match = access.MatchAny
	return endpoint.AdmitFiltered(r.Caller, anywhere)
}

// authorize decides a verb on a query. As in Consul, a Consul token needs no rule for one without a name, which only
// its ID leads to. To write it, the token must be able to read its service.
func authorize(r *endpoint.Request, verb access.Verb, d *Definition) error {
	need := permission(r, verb, d.Name)
	switch {
	case d.isNamed() || !endpoint.OwnsToken(r.Caller, r.Namespace) || r.Caller.Current().Allows(need):
		return r.Caller.Decide(need)
	case verb == access.VerbPut:
		return r.RequireRule(access.VerbGet, consulacl.ServiceNames+d.Service.Service)
	}
	return nil
}

// failure returns the response of Consul to a problem. Other errors are unchanged.
func failure(err error) error {
	var p problem
	switch {
	case errors.Is(err, errNotFound):
		return endpoint.Errorf(http.StatusNotFound, "%v", err)
	case errors.As(err, &p):
		return endpoint.Errorf(http.StatusInternalServerError, "%v", err)
	}
	return err
}
