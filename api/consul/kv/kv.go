// Package kv serves /v1/kv from the keys of a namespace, which the etcd and native APIs share.
//
// It keeps no state, and is safe for concurrent use.
package kv

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// MaxValue is the size limit of a value, in bytes.
const MaxValue = 512 << 10

// Entry is a key with its value.
type Entry struct {
	LockIndex uint64
	Key       string
	Flags     uint64
	Value     []byte
	Session   string `json:",omitempty"`
	wire.Indexes
}

// EntryOf returns the entry of a record. They share the value.
func EntryOf(r *record.Record) *Entry {
	return &Entry{
		LockIndex: r.Attributes.LockIndex, Key: r.Key.Name, Flags: r.Attributes.Flags, Value: r.Value, Session: r.Attributes.Session,
		Indexes: wire.Indexes{CreateIndex: r.CreateRevision, ModifyIndex: r.ModifyRevision},
	}
}

type handlers struct {
	keys *keyspace.Keys
	// keyListPolicy reports whether a namespace has Consul's enable_key_list_policy.
	keyListPolicy func(registry.NamespaceKey) bool
}

// Endpoints returns the endpoints under /v1/kv/. keyListPolicy reports whether a namespace has Consul's enable_key_list_policy.
func Endpoints(keys *keyspace.Keys, keyListPolicy func(registry.NamespaceKey) bool) []endpoint.Endpoint {
	const path = "/v1/kv/"
	h := handlers{keys, keyListPolicy}
	row := func(name string, verb access.Verb, class core.Class, maxBytes int) rpc.Method {
		return rpc.Row(name, verb, record.KindKV, class, maxBytes, slog.LevelDebug)
	}
	get := row("KVGet", access.VerbGet, core.ClassRead, rpc.Small).Or(access.VerbList).OrAnyGrant()
	return []endpoint.Endpoint{
		{Verb: http.MethodGet, Path: path, Row: get, Handle: h.get},
		{Verb: http.MethodPut, Path: path, Row: row("KVPut", access.VerbPut, core.ClassWrite, MaxValue), Handle: h.put},
		{Verb: http.MethodDelete, Path: path, Row: row("KVDelete", access.VerbDelete, core.ClassWrite, rpc.Small), Handle: h.delete},
	}
}

// Space returns the keys of a request's namespace, as its caller sees them.
func Space(keys *keyspace.Keys, r *endpoint.Request) keyspace.Space {
	return keys.Space(r.Caller, r.Namespace.Tenant, r.Namespace.Namespace)
}

// Block runs a blocking query on the records of a kind in a span. read may use this node's state without asking the
// leader if local is set.
func Block(ctx context.Context, keys *keyspace.Keys, r *endpoint.Request, kind record.Kind, span keyspace.Span,
	read func(local bool) (endpoint.Response, error),
) (endpoint.Response, error) {
	if r.Index == 0 {
		return read(r.Stale)
	}
	space := Space(keys, r)
	notice, err := space.Notice(ctx, kind, span)
	if err != nil {
		_, denied := read(true) // the error must not reveal a namespace to an outsider
		return endpoint.Response{}, cmp.Or(denied, err)
	}
	defer notice.Close()
	store, err := space.Store()
	if err != nil {
		return endpoint.Response{}, err
	}
	current := false
	return r.Block(ctx, func() (endpoint.Response, <-chan struct{}, error) {
		res, err := read(r.Stale || current && store.Leaderless() == 0)
		current = true
		if err == nil { // the notice would miss the changes in another store
			err = space.Moved()
		}
		return res, notice.Changed(), err
	})
}

// Response returns the response to a read.
func Response(value any, l keyspace.Listing) endpoint.Response {
	res := endpoint.Response{Value: value, Index: l.Index, Age: l.Age}
	if l.Filtered {
		res.Header = http.Header{"X-Consul-Results-Filtered-By-Acls": {"true"}}
	}
	return res
}

var errMissingKey = endpoint.Errorf(http.StatusBadRequest, "Missing key name")
