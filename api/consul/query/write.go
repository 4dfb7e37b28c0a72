package query

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"uuid"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// maxAttempts bounds how often a write is built again because another server changed a query first.
const maxAttempts = 16

// draft is a transaction on the queries of one view.
type draft struct {
	record.Txn
	space
	*directory
	// revision is that of the view.
	revision uint64
}

func (q *Queries) create(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	d := new(Definition)
	if err := r.Decode(d); err != nil {
		return endpoint.Response{}, err
	}
	if d.ID != "" {
		return endpoint.Response{}, failure(problem("ID must be empty when creating a new prepared query"))
	}
	d.ID = uuid.NewV4().String()
	err := q.write(ctx, r, access.VerbPut, func(t *draft) error {
		if len(t.all) >= maxQueries {
			return endpoint.Errorf(http.StatusTooManyRequests, "The namespace has %d prepared queries, which is the limit", maxQueries)
		}
		return q.put(ctx, r, t, d)
	})
	return endpoint.Response{Value: struct{ ID string }{d.ID}}, err
}

func (q *Queries) update(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	d := new(Definition)
	if len(r.Body) > 0 {
		if err := r.Decode(d); err != nil {
			return endpoint.Response{}, err
		}
	}
	d.ID = strings.ToLower(r.Rest)
	return endpoint.Response{}, q.write(ctx, r, access.VerbPut, func(t *draft) error {
		if err := q.claim(ctx, r, t, access.VerbPut); err != nil {
			return err
		}
		return q.put(ctx, r, t, d)
	})
}

func (q *Queries) remove(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{}, q.write(ctx, r, access.VerbDelete, func(t *draft) error {
		t.Then = append(t.Then, record.TxnOp{Type: record.TxnDelete, Key: t.query(strings.ToLower(r.Rest))})
		return q.claim(ctx, r, t, access.VerbDelete)
	})
}

// write applies the transaction that build makes from the current queries.
func (q *Queries) write(ctx context.Context, r *endpoint.Request, verb access.Verb, build func(*draft) error) error {
	if err := admit(r, verb); err != nil {
		return err
	}
	select {
	case q.writing <- struct{}{}:
		defer func() { <-q.writing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	writes := q.cfg.Core.Writes
	for range maxAttempts {
		if err := q.cfg.Core.Reads.CatchUp(ctx); err != nil {
			return err
		}
		v := q.cfg.Views.View()
		if _, err := v.Resolve("", r.Namespace.Tenant, r.Namespace.Namespace); err != nil {
			return err
		}
		t := &draft{space: spaceOf(v, r.Namespace), directory: q.directories.of(v, r.Namespace), revision: v.At().Data}
		if err := build(t); err != nil {
			return failure(err)
		}
		origin := writes.Of(ctx, r.Caller, nil)
		t.Shard, t.Writer, t.Trace = record.ShardData, origin.Writer, origin.Trace
		op := record.Op{Type: record.OpTxn, Tenant: t.tenant, Txn: &t.Txn}
		res, err := writes.Apply(ctx, op)
		if err != nil {
			return err
		}
		if res.Txn.Succeeded {
			writes.Settle(ctx, op, res)
			return nil
		}
	}
	return fault.New(fault.Busy, "other requests keep changing the prepared queries of this namespace").WithHint("retry")
}

// claim authorizes a change of the query that the path names, and requires it to be unchanged.
func (q *Queries) claim(ctx context.Context, r *endpoint.Request, t *draft, verb access.Verb) error {
	old, err := q.find(ctx, t.space, t.directory, r.Rest)
	if errors.Is(err, errNotFound) {
		return problemf("Cannot modify non-existent prepared query: '%s'", r.Rest)
	} else if err != nil {
		return err
	}
	t.Compare = append(t.Compare, modifiedAt(t.query(old.ID), old.ModifyIndex))
	return authorize(r, verb, old)
}

// put authorizes and validates a definition, and adds it to the transaction.
func (q *Queries) put(ctx context.Context, r *endpoint.Request, t *draft, d *Definition) error {
	if err := authorize(r, access.VerbPut, d); err != nil {
		return err
	}
	if err := d.validate(r.Namespace.Tenant); err != nil {
		return fmt.Errorf("%s: %w", "Invalid prepared query", err)
	}
	if d.isTemplate() {
		if _, err := compile(d); err != nil {
			return fmt.Errorf("failed compiling template: %w", err)
		}
	}
	if err := q.reserveName(ctx, t, d); err != nil {
		return err
	}
	if err := q.bindSession(ctx, t, d); err != nil {
		return err
	}
	kept := *d
	if kept.ID, kept.Indexes = "", (wire.Indexes{}); kept.Token != "" {
		kept.Token = hiddenToken
	}
	value, err := json.Marshal(&kept)
	t.Then = append(t.Then, record.TxnOp{Type: record.TxnPut, Key: t.query(d.ID), Value: value})
	return err
}

// reserveName requires that no other query has the name, nor gets it before the transaction applies.
func (q *Queries) reserveName(ctx context.Context, t *draft, d *Definition) error {
	name := strings.ToLower(d.Name)
	if old := t.byID[d.ID]; !d.isNamed() || old != nil && t.byName[name] == old {
		return nil
	}
	if t.byID[name] != nil {
		return problemf("name '%s' aliases an existing query ID", d.Name)
	}
	t.Compare = append(t.Compare, record.Compare{
		Key: t.query(""), Ranged: true, Target: record.CompareModifyRevision, Operator: record.CompareLess, Number: t.revision + 1,
	})
	other := t.byName[name]
	if other == nil {
		return nil
	}
	switch ended, err := q.ended(ctx, t.space, &other.Definition); {
	case err != nil:
		return err
	case ended:
		t.Then = append(t.Then, record.TxnOp{Type: record.TxnDelete, Key: t.query(other.ID)})
		return nil
	case name == "":
		return problem("a query template with an empty name already exists")
	}
	return problemf("name '%s' aliases an existing query name", d.Name)
}

// bindSession requires the session of a definition to exist, if it has one.
func (q *Queries) bindSession(ctx context.Context, t *draft, d *Definition) (err error) {
	if d.Session == "" {
		return nil
	}
	if in, ok := q.cfg.Views.View().NamespaceNamed(t.tenant, t.namespace); ok && q.cfg.Core.Reads.InGroup(in) {
		return problem("the namespace survives the loss of its region, so a prepared query, which stays in its region, cannot have a session")
	}
	d.Session = strings.ToLower(d.Session)
	ended := !uuidPattern.MatchString(d.Session)
	if !ended {
		ended, err = q.ended(ctx, t.space, d)
	}
	if ended {
		return problemf("invalid session %q", d.Session)
	}
	exists := modifiedAt(t.session(d.Session), 0)
	exists.Operator = record.CompareGreater
	t.Compare = append(t.Compare, exists)
	return err
}
