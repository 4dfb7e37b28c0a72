// Package txn serves /v1/txn. It evaluates the operations on keys itself, and has a Catalog plan those on nodes,
// services and checks. All writes of a transaction are one operation of the Raft log.
//
// It keeps no state, and is safe for concurrent use.
package txn

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/kv"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// MaxOps is the limit on the operations of a transaction.
const MaxOps = 128

// maxPlans bounds how often a transaction is planned because the catalog has changed.
const maxPlans = 8

// Op is one operation. Exactly one field is set.
type Op struct {
	KV                   *KVOp
	Node, Service, Check json.RawMessage
}

// Result is one result. An operation can have any number of them.
type Result struct {
	KV      *kv.Entry     `json:",omitempty"`
	Node    *wire.Node    `json:",omitempty"`
	Service *wire.Service `json:",omitempty"`
	Check   *wire.Check   `json:",omitempty"`
}

// Error is why the operation at an index has failed.
type Error struct {
	OpIndex int
	What    string
}

// Catalog authorizes the operations on nodes, services and checks, and evaluates them in order on this node's view.
// ops has all operations, and it skips those with KV. It is called again if the comparisons of its plan fail. Unless
// the request allows stale reads, the view has caught up with the leader before each call.
type Catalog func(ctx context.Context, r *endpoint.Request, ops []Op) (*Plan, error)

// Plan is the part of a transaction that concerns the catalog.
type Plan struct {
	// Errors has the operations that fail. Nothing is written if there are any.
	Errors []Error
	// Txn has the writes in Then, and the comparisons that they rely on. It is nil if the operations only read.
	Txn *record.Txn
	// Writes is set if an operation asks for a write, even one that fails or changes nothing.
	Writes bool
	// Results returns the results of each operation by its index, once the transaction has succeeded at a revision
	// and the view shows it.
	Results func(revision uint64) map[int][]Result
}

// Config holds the dependencies of the endpoint.
type Config struct {
	Core *core.Core
	Keys *keyspace.Keys
	// Catalog is nil if only keys are supported.
	Catalog Catalog
}

// Endpoints returns the endpoint /v1/txn.
func Endpoints(cfg Config) []endpoint.Endpoint {
	row := rpc.Row("Txn", access.VerbPut, nil, core.ClassWrite, rpc.OneValue, slog.LevelDebug).Or(access.VerbGet)
	return []endpoint.Endpoint{{Verb: http.MethodPut, Path: "/v1/txn", Row: row, Handle: cfg.handle}}
}

// outcome is the body of a response.
type outcome struct {
	Results []Result
	Errors  []Error
}

// readOutcome is that of a transaction without writes.
type readOutcome struct {
	outcome
	Index            uint64
	LastContact      int64
	KnownLeader      bool
	ConsistencyLevel string
}

func (cfg Config) handle(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	t, err := cfg.parse(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	if t.catalog && len(t.steps) > 0 && t.space.InGroup() {
		return endpoint.Response{}, keyspace.ErrMixed
	}
	if len(t.steps) == 0 {
		t.space = t.space.Regional()
	}
	store, err := t.space.Store()
	if err != nil {
		return endpoint.Response{}, err
	}
	for range maxPlans {
		plan, err := cfg.plan(ctx, r, t)
		if err != nil {
			return endpoint.Response{}, err
		}
		errs := slices.Concat(t.rejected, plan.Errors)
		result, err := t.space.Sequence(ctx, &keyspace.Sequence{Steps: t.steps, Joined: plan.Txn, Dry: len(errs) > 0, Local: r.Stale})
		if err != nil {
			return endpoint.Response{}, err
		}
		out := outcome{Errors: append(errs, t.failures(&result)...)}
		if len(out.Errors) == 0 && !result.Succeeded {
			continue
		}
		if len(out.Errors) == 0 {
			out.Results = cfg.results(ctx, t, plan, &result)
			renamePartition(out.Results, r.Origin)
		}
		return respond(store, out, t.writes || plan.Writes, result.Filtered), nil
	}
	return endpoint.Response{}, endpoint.Errorf(http.StatusInternalServerError,
		"The transaction was not applied because its nodes, services or checks kept changing: send it again")
}

func (cfg Config) plan(ctx context.Context, r *endpoint.Request, t *transaction) (*Plan, error) {
	if !t.catalog {
		return &Plan{}, nil
	}
	if !r.Stale || t.planned {
		if err := cfg.Core.Reads.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	t.planned = true
	return cfg.Catalog(ctx, r, t.ops)
}

func (cfg Config) results(ctx context.Context, t *transaction, plan *Plan, result *keyspace.SequenceResult) []Result {
	if plan.Txn != nil {
		cfg.Core.Writes.Settle(ctx, record.Op{Txn: &record.Txn{Shard: record.ShardData}}, record.Result{Revision: result.Revision})
	}
	var catalog map[int][]Result
	if plan.Results != nil {
		catalog = plan.Results(result.Revision)
	}
	results, step := []Result{}, 0
	for i, op := range t.ops {
		if op.KV == nil {
			results = append(results, catalog[i]...)
			continue
		}
		results, step = append(results, op.KV.results(result.Steps[step].Records)...), step+1
	}
	for i, r := range results {
		if r.Check != nil && len(r.Check.ServiceTags) == 0 { // null here, unlike in the health endpoints
			check := *r.Check
			check.ServiceTags, results[i].Check = nil, &check
		}
	}
	return results
}

// renamePartition gives the results for another region the name that the tenant has there.
func renamePartition(results []Result, origin *endpoint.Origin) {
	if origin == nil {
		return
	}
	name := origin.Partition
	if name == registry.DefaultTenant {
		name = ""
	}
	for i, r := range results {
		if r.Service != nil {
			service := *r.Service
			service.Partition, results[i].Service = name, &service
		}
		if r.Check != nil {
			check := *r.Check
			check.Partition, results[i].Check = name, &check
		}
	}
}

func respond(store *keyspace.Keys, out outcome, writes, filtered bool) endpoint.Response {
	slices.SortStableFunc(out.Errors, func(a, b Error) int { return cmp.Compare(a.OpIndex, b.OpIndex) })
	res := endpoint.Response{Value: out, Header: http.Header{}}
	if len(out.Errors) > 0 {
		res.Status = http.StatusConflict
	}
	if filtered {
		res.Header.Set("X-Consul-Results-Filtered-By-ACLs", "true")
	}
	if !writes {
		leaderless := store.Leaderless()
		res.Value = readOutcome{outcome: out, LastContact: int64(leaderless), KnownLeader: leaderless == 0}
		res.Header.Set("X-Consul-KnownLeader", strconv.FormatBool(leaderless == 0))
		res.Header.Set("X-Consul-LastContact", strconv.FormatInt(leaderless.Milliseconds(), 10))
	}
	return res
}
