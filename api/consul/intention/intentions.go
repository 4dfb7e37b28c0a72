package intention

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"

	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/secrets/meshca"
)

const (
	maxBodyBytes = 512 << 10
	// maxStates is the number of namespaces whose Consul form is kept.
	maxStates = 1024
)

// Config holds the dependencies of Intentions.
type Config struct {
	Core     *core.Core
	Views    core.Views
	Follower core.Follower
	// Keys and CA can be nil.
	Keys *keyspace.Keys
	CA   *meshca.Authority
}

// Intentions serves the intentions of all namespaces.
type Intentions struct {
	cfg Config
	// writing admits one write at a time, because concurrent writes conflict.
	writing chan struct{}
	// start closes started, at the first blocking query.
	start   func()
	started chan struct{}

	mu      sync.Mutex
	states  map[registry.NamespaceKey]*state
	changed chan struct{}
}

// New returns the intentions. It starts nothing.
func New(cfg Config) *Intentions {
	t := &Intentions{
		cfg: cfg, writing: make(chan struct{}, 1), started: make(chan struct{}),
		states: map[registry.NamespaceKey]*state{}, changed: make(chan struct{}),
	}
	t.start = sync.OnceFunc(func() { close(t.started) })
	return t
}

// Endpoints returns the endpoints for intentions and their config entries.
func (t *Intentions) Endpoints() []endpoint.Endpoint {
	type handler = func(context.Context, *endpoint.Request) (endpoint.Response, error)
	const path, entries = "/v1/connect/intentions", "/v1/config/" + entryKind
	read := func(verb, path, name string, h handler) endpoint.Endpoint {
		row := rpc.Row(name, access.VerbList, record.KindIntention, core.ClassRead, rpc.Small, slog.LevelDebug)
		return endpoint.Endpoint{Verb: verb, Path: path, Handle: h, Row: row.OrAnyGrant()}
	}
	write := func(verb, path, name string, h handler) endpoint.Endpoint {
		row := rpc.Row(name, writeVerb(verb), record.KindIntention, core.ClassWrite, maxBodyBytes, slog.LevelInfo)
		return endpoint.Endpoint{Verb: verb, Path: path, Handle: h, Row: row.OrAnyGrant()}
	}
	return []endpoint.Endpoint{
		read(http.MethodGet, path, "IntentionList", t.list),
		read(http.MethodGet, path+"/", "IntentionGet", t.get),
		read(http.MethodGet, path+"/exact", "IntentionGetExact", t.getExact),
		read(http.MethodGet, path+"/match", "IntentionMatch", t.match),
		read(http.MethodGet, path+"/check", "IntentionCheck", t.check),
		read(http.MethodPost, "/v1/agent/connect/authorize", "AgentConnectAuthorize", t.authorize),
		read(http.MethodGet, entries, "ConfigEntryList", t.getEntries),
		read(http.MethodGet, entries+"/", "ConfigEntryGet", t.getEntries),
		write(http.MethodPost, path, "IntentionCreate", t.create),
		write(http.MethodPut, path+"/", "IntentionUpdate", t.update),
		write(http.MethodDelete, path+"/", "IntentionDelete", t.remove),
		write(http.MethodPut, path+"/exact", "IntentionPutExact", t.putExact),
		write(http.MethodDelete, path+"/exact", "IntentionDeleteExact", t.removeExact),
		write(http.MethodPut, "/v1/config", "ConfigEntryPut", t.putEntry),
		write(http.MethodDelete, entries+"/", "ConfigEntryDelete", t.removeEntry),
	}
}

func writeVerb(method string) access.Verb {
	if method == http.MethodDelete {
		return access.VerbDelete
	}
	return access.VerbPut
}

// Run wakes blocking queries until its context ends.
func (t *Intentions) Run(ctx context.Context) error {
	if !lifecycle.Await(ctx, t.started) {
		return nil
	}
	first := true
	return t.cfg.Follower.Follow(ctx, func(_ *registry.View, c registry.Changes) error {
		if first || c.All || c.Tenancy || len(c.Targets) > 0 {
			t.mu.Lock()
			defer t.mu.Unlock()
			close(t.changed)
			first, t.changed = false, make(chan struct{})
		}
		return nil
	})
}

// current returns the view, the state of a namespace in it, and a channel that is closed when that may
// have changed. The index of a state is the revision at which this node first saw it, so it never decreases.
func (t *Intentions) current(ns registry.NamespaceKey) (*registry.View, *state, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.cfg.Views.View()
	s := recordsOf(v, ns)
	if old := t.states[ns]; old != nil && old.policy == s.policy && slices.EqualFunc(old.records, s.records, sameVersion) {
		return v, old, t.changed
	}
	if len(t.states) >= maxStates {
		clear(t.states)
	}
	s.decode()
	t.states[ns] = s
	return v, s, t.changed
}

// admitRead requires the permission to list all intentions of a namespace, since a part of them would misrepresent
// what is allowed. Only a Consul token of the namespace gets what its rules cover.
func (t *Intentions) admitRead(ctx context.Context, r *endpoint.Request, ns registry.NamespaceKey) error {
	if err := endpoint.AdmitFiltered(r.Caller, onAll(access.VerbList, ns)); err != nil {
		return err
	}
	if !r.Stale {
		if err := t.cfg.Core.Reads.CatchUp(ctx); err != nil {
			return err
		}
	}
	_, err := t.cfg.Views.View().Resolve("", ns.Tenant, ns.Namespace)
	return err
}

// block serves a read of a namespace, which can be a blocking query.
func (t *Intentions) block(ctx context.Context, r *endpoint.Request, ns registry.NamespaceKey, read func(*state) (endpoint.Response, error)) (endpoint.Response, error) {
	if err := t.admitRead(ctx, r, ns); err != nil {
		return endpoint.Response{}, err
	}
	if r.Index > 0 {
		t.start()
	}
	return r.Block(ctx, func() (endpoint.Response, <-chan struct{}, error) {
		_, s, changed := t.current(ns)
		res, err := read(s)
		res.Index = s.index
		return res, changed, err
	})
}

// notFound is a response rather than an error, so that it has an index and a query can wait for a change.
func notFound(text string) endpoint.Response {
	return endpoint.Response{Status: http.StatusNotFound, Encoded: []byte(text), ContentType: "text/plain; charset=utf-8"}
}
