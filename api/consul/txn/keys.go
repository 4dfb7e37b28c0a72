package txn

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/kv"
	"supercluster/api/consul/wire"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// KVOp is an operation on a key.
type KVOp struct {
	Verb      string
	Key       string
	Value     []byte
	Flags     uint64
	Index     uint64
	Session   string
	Namespace string
	Partition string
}

// The verbs that return values.
const (
	verbGet        = "get"
	verbGetOrEmpty = "get-or-empty"
	verbGetTree    = "get-tree"
)

var verbs = map[string]record.StepVerb{
	"set": record.StepSet, "cas": record.StepSetAt, "lock": record.StepAcquire, "unlock": record.StepRelease,
	"delete": record.StepDelete, "delete-cas": record.StepDeleteAt, "delete-tree": record.StepDeleteTree,
	"check-session": record.StepCheckSession, "check-index": record.StepCheckIndex, "check-not-exists": record.StepCheckAbsent,
	verbGet: record.StepCheckPresent, verbGetOrEmpty: 0, verbGetTree: 0,
}

// transaction is a request with its operations on keys translated.
type transaction struct {
	space keyspace.Space
	ops   []Op
	// steps has the valid operations on keys, and indexes their positions in ops. rejected has the others.
	steps    []keyspace.Step
	indexes  []int
	rejected []Error
	// writes is set if an operation writes keys, and catalog if there are other operations.
	writes, catalog bool
	planned         bool
}

func (cfg Config) parse(r *endpoint.Request) (*transaction, error) {
	t := &transaction{space: kv.Space(cfg.Keys, r)}
	if err := wire.Decode(r.Body, &t.ops); err != nil {
		return nil, endpoint.Errorf(http.StatusBadRequest, "Failed to parse body: %v", err)
	}
	if len(t.ops) > MaxOps {
		return nil, endpoint.Errorf(http.StatusRequestEntityTooLarge, "Transaction contains too many operations (%d > %d)", len(t.ops), MaxOps)
	}
	for i := range t.ops {
		var err error
		switch op := &t.ops[i]; {
		case op.count() != 1:
			err = endpoint.Errorf(http.StatusBadRequest, "Operation %d must have exactly one of KV, Node, Service and Check", i)
		case op.KV != nil:
			err = t.add(r, i, op.KV)
		case cfg.Catalog == nil:
			err = endpoint.Errorf(http.StatusNotImplemented, "Operation %d is not supported: transactions can only use keys", i)
		default:
			t.catalog = true
		}
		if err != nil {
			return nil, err
		}
	}
	return t, nil
}

// count clears the fields that are null, and returns the number of the others.
func (op *Op) count() (n int) {
	if op.KV != nil {
		n++
	}
	for _, field := range []*json.RawMessage{&op.Node, &op.Service, &op.Check} {
		if len(*field) == 0 || string(*field) == "null" {
			*field = nil
		} else {
			n++
		}
	}
	return n
}

func (t *transaction) add(r *endpoint.Request, index int, op *KVOp) error {
	if len(op.Value) > kv.MaxValue {
		return endpoint.Errorf(http.StatusRequestEntityTooLarge, "Value for key %q is too large (%d > %d bytes)", op.Key, len(op.Value), kv.MaxValue)
	}
	if op.Namespace != "" && op.Namespace != r.Namespace.Namespace || op.Partition != "" && r.Tenant(op.Partition) != r.Namespace.Tenant {
		return endpoint.Errorf(http.StatusBadRequest, "Operation %d is in another namespace or partition than the request: select them with ?ns= and ?partition=", index)
	}
	verb, known := verbs[op.Verb]
	step := keyspace.Step{Verb: verb, Key: op.Key, Tree: op.Verb == verbGetTree, Flags: op.Flags, Index: op.Index, Session: strings.ToLower(op.Session)}
	if verb.Writes() && !verb.Deletes() {
		step.Value = op.Value
	}
	t.writes = t.writes || verb.Writes()
	var what string
	if !known {
		what = fmt.Sprintf("unknown KV verb %q", op.Verb)
	} else if op.Key == "" && verb != record.StepDeleteTree && !step.Tree {
		what = "Must provide key"
	} else if err := t.space.AllowStep(&step); fault.Is(err, fault.Denied) {
		what = endpoint.ErrorOf(err).Text
	} else if err != nil {
		return err
	}
	if what != "" {
		t.rejected = append(t.rejected, Error{index, what})
	} else {
		t.steps, t.indexes = append(t.steps, step), append(t.indexes, index)
	}
	return nil
}

// failures returns the errors of the steps that have failed.
func (t *transaction) failures(result *keyspace.SequenceResult) (errs []Error) {
	for i := range result.Steps {
		if step := &result.Steps[i]; step.Failure != record.StepOK {
			errs = append(errs, Error{t.indexes[i], kv.Explain(&t.steps[i], step)})
		}
	}
	return errs
}

// results converts the keys that an operation has returned.
func (op *KVOp) results(records []record.Record) (results []Result) {
	if op.Verb == verbGetOrEmpty && len(records) == 0 {
		return []Result{{KV: &kv.Entry{Key: op.Key}}}
	}
	for i := range records {
		e := kv.EntryOf(&records[i])
		if op.Verb != verbGet && op.Verb != verbGetOrEmpty && op.Verb != verbGetTree {
			e.Value = nil
		}
		results = append(results, Result{KV: e})
	}
	return results
}
