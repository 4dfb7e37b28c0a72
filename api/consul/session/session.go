// Package session serves /v1/session, and ends the sessions whose node or checks fail.
//
// A session is a lease with a record. The record lists the checks and nodes that the session depends on, and every
// server follows the commits of the region to see them fail. Sessions is safe for concurrent use.
package session

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/metric"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/kv"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Session is a session as clients see it.
type Session struct {
	ID   string
	Name string
	Node string
	// LockDelay is in nanoseconds.
	LockDelay     int64
	Behavior      string
	TTL           string
	NodeChecks    []string
	ServiceChecks []ServiceCheck
	Checks        []string `json:",omitempty"`
	wire.Indexes
}

// ServiceCheck names a check of a service on the session's node.
type ServiceCheck struct {
	ID        string
	Namespace string
}

// stored is the value of a session's record.
type stored struct {
	Session
	Requires requirements
	// Holds has the record names of the session checks that the creator was allowed to make pass.
	Holds []string `json:",omitempty"`
	// Origin is set in the store of a group.
	Origin *origin `json:",omitempty"`
}

// requirements are what must last for a session to last.
type requirements struct {
	// Server is the name of the session's node if that is a server. Otherwise, Node is the name of its instance record.
	Server string `json:",omitempty"`
	Node   string `json:",omitempty"`
	// Checks has the names of check records.
	Checks []string `json:",omitempty"`
}

func decode(r *record.Record) (*stored, error) {
	s := &stored{}
	if err := json.Unmarshal(r.Value, s); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "cannot decode session %s", r.Key.Name)
	}
	s.Indexes = wire.Indexes{CreateIndex: r.CreateRevision, ModifyIndex: r.ModifyRevision}
	return s, nil
}

// Config holds the dependencies of Sessions.
type Config struct {
	Core   *core.Core
	Keys   *keyspace.Keys
	Region keyspace.Region
	Views  core.Views
	// Node is the name of this server, and Servers returns all servers of the region.
	Node    string
	Servers func() []wire.Server
	Log     *slog.Logger
	Meter   metric.Meter
}

// Sessions serves the sessions of all namespaces.
type Sessions struct {
	cfg         Config
	invalidated metric.Int64Counter
}

// New returns the sessions of a region. It starts nothing.
func New(cfg Config) (*Sessions, error) {
	invalidated, err := cfg.Meter.Int64Counter("supercluster.consul.sessions_invalidated",
		metric.WithDescription("Sessions that this node ended because their node or one of their checks failed or was removed."))
	if err != nil {
		return nil, err
	}
	invalidated.Add(context.Background(), 0)
	return &Sessions{cfg: cfg, invalidated: invalidated}, nil
}

// Endpoints returns the endpoints under /v1/session/.
func (s *Sessions) Endpoints() []endpoint.Endpoint {
	row := func(name string, verb access.Verb, class core.Class) rpc.Method {
		return rpc.Row(name, verb, access.KindLease, class, rpc.Small, slog.LevelDebug)
	}
	read := func(name string, verb access.Verb) rpc.Method { return row(name, verb, core.ClassRead).OrAnyGrant() }
	return []endpoint.Endpoint{
		{Verb: http.MethodPut, Path: "/v1/session/create", Row: row("SessionCreate", access.VerbCreate, core.ClassWrite), Handle: s.create},
		{Verb: http.MethodPut, Path: "/v1/session/destroy/", Row: row("SessionDestroy", access.VerbDelete, core.ClassWrite), Handle: s.destroy},
		{Verb: http.MethodPut, Path: "/v1/session/renew/", Row: row("SessionRenew", access.VerbHeartbeat, core.ClassRead), Handle: s.renew},
		{Verb: http.MethodGet, Path: "/v1/session/info/", Row: read("SessionInfo", access.VerbGet), Handle: s.info},
		{Verb: http.MethodGet, Path: "/v1/session/node/", Row: read("SessionNode", access.VerbList), Handle: s.ofNode},
		{Verb: http.MethodGet, Path: "/v1/session/list", Row: read("SessionList", access.VerbList), Handle: s.list},
	}
}

var errMissingSession = endpoint.Errorf(http.StatusBadRequest, "Missing session")

func (s *Sessions) destroy(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Rest == "" {
		return endpoint.Response{}, errMissingSession
	}
	if exists, err := s.allowOnSession(ctx, r, access.VerbDelete, strings.ToLower(r.Rest)); err != nil || !exists {
		return endpoint.Response{Value: true}, err
	}
	return endpoint.Response{Value: true}, kv.Space(s.cfg.Keys, r).DestroySession(ctx, strings.ToLower(r.Rest))
}

func (s *Sessions) renew(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	if r.Rest == "" {
		return res, errMissingSession
	}
	var rec *record.Record
	exists, err := s.allowOnSession(ctx, r, access.VerbHeartbeat, strings.ToLower(r.Rest))
	if err == nil && exists {
		rec, err = kv.Space(s.cfg.Keys, r).RenewSession(ctx, strings.ToLower(r.Rest))
	}
	if err != nil {
		return res, err
	}
	if rec == nil {
		return res, endpoint.Errorf(http.StatusNotFound, "Session id '%s' not found", r.Rest)
	}
	res.Value, err = selected([]*record.Record{rec}, "")
	return res, err
}

func (s *Sessions) info(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Rest == "" {
		return endpoint.Response{}, errMissingSession
	}
	return s.read(ctx, r, keyspace.One(strings.ToLower(r.Rest)), "")
}

func (s *Sessions) ofNode(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Rest == "" {
		return endpoint.Response{}, endpoint.Errorf(http.StatusBadRequest, "Missing node name")
	}
	return s.read(ctx, r, keyspace.Span{}, r.Rest)
}

func (s *Sessions) list(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	return s.read(ctx, r, keyspace.Span{}, "")
}

func (s *Sessions) read(ctx context.Context, r *endpoint.Request, ids keyspace.Span, node string) (endpoint.Response, error) {
	return kv.Block(ctx, s.cfg.Keys, r, record.KindSession, ids, func(local bool) (endpoint.Response, error) {
		space, limited := kv.Space(s.cfg.Keys, r), byNode(r, access.VerbGet)
		if limited {
			var err error
			if space, err = s.everySession(r, access.VerbGet); err != nil {
				return endpoint.Response{}, err
			}
		}
		records, l, err := space.Sessions(ctx, ids, local)
		if err != nil {
			return endpoint.Response{}, err
		}
		sessions, err := selected(records, node)
		sessions = slices.DeleteFunc(sessions, func(session *Session) bool {
			hidden := limited && !r.Caller.Current().Allows(onNode(r, access.VerbGet, session.Node))
			l.Filtered = l.Filtered || hidden
			return hidden
		})
		return kv.Response(sessions, l), err
	})
}

// selected decodes the sessions of a node, or all of them if node is empty.
func selected(records []*record.Record, node string) ([]*Session, error) {
	sessions := []*Session{}
	for _, rec := range records {
		s, err := decode(rec)
		if err != nil {
			return nil, err
		}
		if node == "" || strings.EqualFold(node, s.Node) {
			sessions = append(sessions, &s.Session)
		}
	}
	return sessions, nil
}
