package register

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/txn"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// The verbs of catalog operations.
const (
	verbGet       = "get"
	verbSet       = "set"
	verbCAS       = "cas"
	verbDelete    = "delete"
	verbDeleteCAS = "delete-cas"
)

// transaction is a draft with the results of the operations so far.
type transaction struct {
	*draft
	// visible shows what the caller may read.
	visible catalog.Reader
	// index is that of the current operation.
	index   int
	results map[int][]txn.Result
	// pending sets the indexes of results that the transaction writes.
	pending []func(revision uint64)
	// compared are the checks whose status must not change until the transaction applies.
	compared []registry.CheckKey
	writes   bool
}

// Plan evaluates the operations of a transaction on nodes, services and checks. It is a txn.Catalog.
func (g *Registrar) Plan(ctx context.Context, r *endpoint.Request, ops []txn.Op) (*txn.Plan, error) {
	d := g.draft(g.cfg.Views.View(), r)
	t := &transaction{draft: d, visible: d.reader.ForCaller(r), results: map[int][]txn.Result{}}
	plan := &txn.Plan{}
	for t.index = range ops {
		err := t.run(&ops[t.index])
		if err == nil && d.overflow {
			err, d.overflow = rejected("the node has too many services to change them in one transaction: use /v1/catalog/"), false
		}
		if err == nil {
			continue
		}
		e := endpoint.ErrorOf(err)
		if _, malformed := errors.AsType[malformedOp](err); malformed || e.Status == http.StatusTooManyRequests {
			return nil, err
		}
		plan.Errors = append(plan.Errors, txn.Error{OpIndex: t.index, What: e.Text})
	}
	if plan.Writes = t.writes; len(plan.Errors) == 0 && t.writes {
		op, err := g.cfg.Core.Instances.EditOp(ctx, r.Caller, d.view, d.edit(), nil)
		if fault.Is(err, fault.Exists) { // Consul's clients expect a list of errors with status 409
			plan.Errors = []txn.Error{{OpIndex: slices.IndexFunc(ops, func(op txn.Op) bool { return op.Service != nil }), What: endpoint.ErrorOf(err).Text}}
		} else if err != nil {
			return nil, err
		} else {
			plan.Txn = t.guardStatuses(op.Txn)
		}
	}
	plan.Results = func(revision uint64) map[int][]txn.Result {
		_ = g.settle(ctx, r, d) // the transaction has succeeded, and this only concerns concurrent registrations
		for _, set := range t.pending {
			set(revision)
		}
		return t.results
	}
	return plan, nil
}

// malformedOp is an error that fails the request instead of one operation.
type malformedOp struct{ error }

// Unwrap returns the error for the client.
func (m malformedOp) Unwrap() error { return m.error }

func (t *transaction) run(op *txn.Op) error {
	switch {
	case op.Node != nil:
		return runOp(op.Node, t.nodeOp)
	case op.Service != nil:
		return runOp(op.Service, t.serviceOp)
	case op.Check != nil:
		return runOp(op.Check, t.checkOp)
	}
	return nil
}

func runOp[T any](body json.RawMessage, run func(*T) error) error {
	var op T
	if err := wire.DecodeLenient(body, &op); err != nil {
		return malformedOp{endpoint.Errorf(http.StatusBadRequest, "Failed to parse body: %v", err)}
	}
	return run(&op)
}

// begin validates the verb and the namespace of an operation.
func (t *transaction) begin(kind, verb, partition, namespace string) error {
	if partition != "" && t.request.Tenant(partition) != t.ns.Tenant || namespace != "" && namespace != t.ns.Namespace {
		return malformedOp{endpoint.Errorf(http.StatusBadRequest,
			"Operation %d is in another namespace or partition than the request: select them with ?ns= and ?partition=", t.index)}
	}
	switch verb {
	case verbGet:
		return catalog.Admit(t.caller, t.ns)
	case verbSet, verbCAS, verbDelete, verbDeleteCAS:
		t.writes = true
		return admit(t.caller, t.ns)
	}
	return rejected("unknown %s verb %q", kind, verb)
}

// isStale reports whether the index of a conditional verb fails. current is nil if the subject does not exist.
func isStale(verb string, index uint64, current *wire.Indexes) bool {
	switch {
	case verb != verbCAS && verb != verbDeleteCAS:
		return false
	case current == nil:
		return verb == verbDeleteCAS || index != 0
	}
	return index == 0 || index != current.ModifyIndex
}

// action is the verb of an operation in Consul's errors.
func action(verb string) string {
	if verb == verbDeleteCAS {
		return verbDelete
	}
	return verbSet
}

// result adds a result to the current operation. Zeros in its indexes stand for the revision of the transaction.
func (t *transaction) result(result txn.Result, indexes *wire.Indexes) {
	t.results[t.index] = append(t.results[t.index], result)
	t.pending = append(t.pending, func(revision uint64) {
		if indexes.CreateIndex == 0 {
			indexes.CreateIndex = revision
		}
		if indexes.ModifyIndex == 0 {
			indexes.ModifyIndex = revision
		}
	})
}

// guardStatuses adds the comparisons for the statuses of checks, which change without their instances.
func (t *transaction) guardStatuses(edit *record.Txn) *record.Txn {
	for _, check := range t.compared {
		k := check.Instance
		at := slices.IndexFunc(edit.Compare, func(c record.Compare) bool { return c.Key.Name == registry.InstanceName(k.Service.Name, k.ID) })
		guard := record.Compare{Key: edit.Compare[at].Key, Target: record.CompareModifyRevision, Operator: record.CompareEqual}
		guard.Key.Kind, guard.Key.Name = record.KindCheckStatus, registry.CheckName(k.Service.Name, k.ID, check.ID)
		for _, w := range t.at(k).was.Written() {
			if w.Kind == record.KindCheckStatus && w.Check == check.ID {
				guard.Number = w.Revision
			}
		}
		edit.Compare = append(edit.Compare, guard)
	}
	return edit
}
