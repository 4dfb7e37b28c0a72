package memregion

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// An Interceptor handles a proposal. It can call apply to commit the operation, and can use the region.
type Interceptor func(op record.Op, apply func() (record.Result, error)) (record.Result, error)

// Intercept passes later calls of Propose to fn, or stops doing so if fn is nil. Other writes are not affected.
func (r *Region) Intercept(fn Interceptor) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.interceptor = fn
}

// FailProposals makes Propose return err without applying anything, or work again if err is nil.
func (r *Region) FailProposals(err error) {
	if err == nil {
		r.Intercept(nil)
		return
	}
	r.Intercept(func(record.Op, func() (record.Result, error)) (record.Result, error) { return record.Result{}, err })
}

// Propose applies an operation. As in a real region, a status other than OK is also returned as an error.
func (r *Region) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	if err := ctx.Err(); err != nil {
		return record.Result{}, fault.Wrap(fault.KindOf(err), err, "not proposed")
	}
	r.mu.Lock()
	intercept := r.interceptor
	r.mu.Unlock()
	if intercept != nil {
		return intercept(op, func() (record.Result, error) { return r.applyOne(op, nil) })
	}
	return r.applyOne(op, nil)
}

// Do applies an operation, and fails the test if it is rejected. Extra events join its commit, with the limits of Inject.
func (r *Region) Do(op record.Op, extra ...record.Event) record.Result {
	r.t.Helper()
	result, err := r.applyOne(op, extra)
	if err != nil {
		r.t.Fatalf("apply an operation: %v", err)
	}
	return result
}

// Must is Do for the results of a function that builds an operation.
func (r *Region) Must(op record.Op, err error) record.Result {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("build an operation: %v", err)
	}
	return r.Do(op)
}

// Put writes a record in the default namespace.
func (r *Region) Put(kind record.Kind, name string, value []byte) {
	r.t.Helper()
	r.write(record.TxnPut, kind, name, value)
}

// Delete deletes a record in the default namespace.
func (r *Region) Delete(kind record.Kind, name string) {
	r.t.Helper()
	r.write(record.TxnDelete, kind, name, nil)
}

func (r *Region) write(action record.TxnOpType, kind record.Kind, name string, value []byte) {
	r.t.Helper()
	key := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: kind, Scope: kind.Row().Scope, Name: name}
	r.Do(record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{
		Shard: key.Shard, Then: []record.TxnOp{{Type: action, Key: key, Value: value}}, Writer: record.Writer{Time: r.cfg.Now().UnixNano()},
	}})
}

// Applied describes a log entry and its effects.
type Applied struct {
	state.Outcome
	// Size is the length of the encoded entry.
	Size int
	// Changes are the changes to the view.
	Changes registry.Changes
}

// Apply encodes, decodes and applies one log entry. A rejected operation is reported in its result, not as an error.
func (r *Region) Apply(ops ...record.Op) (Applied, error) { return r.apply(ops, nil) }

func (r *Region) applyOne(op record.Op, extra []record.Event) (record.Result, error) {
	out, err := r.apply([]record.Op{op}, extra)
	if err != nil {
		return record.Result{}, err
	}
	return out.Results[0], out.Results[0].Fault(&op)
}

func (r *Region) apply(ops []record.Op, extra []record.Event) (Applied, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	encoded, err := record.AppendEntry(nil, &record.Entry{Level: record.LevelNeeded(ops), Time: r.cfg.Now().UnixNano(), Ops: ops})
	if err != nil {
		return Applied{}, err
	}
	entry, err := record.DecodeEntry(encoded)
	if err != nil {
		return Applied{}, err
	}
	r.index++
	out, err := state.Apply(r.rows, r.index, entry)
	if err != nil {
		r.check(err)
		return Applied{}, err
	}
	if len(extra) > 0 {
		if len(out.Commits) == 0 {
			return Applied{}, fault.New(fault.Invalid, "the operation made no commit for the extra events: %+v", out.Results)
		}
		addEvents(&out.Commits[0], extra)
	}
	return Applied{Outcome: out, Size: len(encoded), Changes: r.publish(out.Commits)}, nil
}

// Inject commits events of one shard without the state machine, for records that a local write cannot create, such as those
// of other regions. The events reach the view and the commit stream, but reads of the store do not return them.
func (r *Region) Inject(events ...record.Event) registry.Changes {
	return r.InjectAs(record.Writer{}, events...)
}

// InjectAs is Inject with the writer of the commit. Without events, it makes an empty commit in the data shard.
func (r *Region) InjectAs(writer record.Writer, events ...record.Event) registry.Changes {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := record.Commit{Position: record.Position{Shard: record.ShardData}, Writer: writer}
	if len(events) > 0 {
		c.Position.Shard = events[0].Record.Key.Shard
	}
	r.editHead(func(h *record.Head) {
		c.Position.Revision = h.Positions.Of(c.Position.Shard) + 1
		h.Positions = h.Positions.With(c.Position.Shard, c.Position.Revision)
	})
	addEvents(&c, events)
	return r.publish([]record.Commit{c})
}

func addEvents(c *record.Commit, events []record.Event) {
	for _, e := range events {
		e.Record.CreateRevision, e.Record.ModifyRevision, e.Record.Version = c.Position.Revision, c.Position.Revision, 1
		c.Events = append(c.Events, e)
	}
}

// PutRegionOp returns the operation that writes a region under its local alias.
func PutRegionOp(in *pb.Region, alias uint32) (record.Op, error) {
	key := registry.RegionRecordKey([16]byte{})
	key.Name = in.GetId()
	value, err := registry.RegionValue(in)
	put := record.TxnOp{Type: record.TxnPut, Key: key, Value: value}
	put.Attributes.Flags = uint64(alias)
	return record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{put}}}, err
}
