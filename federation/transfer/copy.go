package transfer

import (
	"cmp"
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Copy makes the data of a namespace in one store equal to that in another.
type Copy struct {
	From, To *Space
	// Kinds selects what is copied. The records of other kinds are deleted.
	Kinds func(record.Kind) bool
	// Adapt, if set, can change an item, and returns false to leave it out.
	Adapt func(*Item) bool
	// Progress, if set, gets the number of records that have been compared.
	Progress func(done uint64)
	Actor    string
	// Persists makes Run continue after a record that cannot be decrypted or encrypted. It returns that error in the end.
	Persists bool
}

// Run copies the namespace.
func (c *Copy) Run(ctx context.Context) error {
	w, done := c.To.Writer(c.Actor), uint64(0)
	var skipped error
	for rec, err := range c.From.records(c.Kinds) {
		if err == nil {
			err = c.copy(ctx, w, rec)
		}
		if c.Persists && (fault.Is(err, fault.Sealed) || fault.Is(err, fault.Unsupported) || fault.Is(err, fault.Corrupt)) {
			skipped, err = err, nil
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if done++; c.Progress != nil && done%pageRecords == 0 {
			c.Progress(done)
		}
	}
	for rec, err := range c.To.records(All) {
		if err == nil {
			err = c.prune(ctx, w, idOf(rec.Key))
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return cmp.Or(w.Flush(ctx), skipped)
}

// Only copies some records of the data shard.
func (c *Copy) Only(ctx context.Context, ids []ID) error {
	w := c.To.Writer(c.Actor)
	for _, id := range ids {
		rec, err := c.From.get(id)
		if rec != nil {
			err = c.copy(ctx, w, rec)
		} else if err == nil {
			err = w.delete(ctx, id)
		}
		if err != nil {
			return err
		}
	}
	return w.Flush(ctx)
}

func (c *Copy) copy(ctx context.Context, w *Writer, rec *record.Record) error {
	x, err := c.From.export(ctx, rec)
	if err != nil {
		return err
	}
	if c.Adapt != nil && !c.Adapt(x) {
		return w.delete(ctx, x.ID)
	}
	old, err := c.To.get(x.ID)
	if err != nil {
		return err
	}
	if old != nil && !c.To.owns(old) {
		return fault.New(fault.Conflict, "%s exists in another namespace", describe(x.ID)).WithHint("revoke one of the two")
	}
	if old != nil && old.CreateRevision == x.CreateRevision && old.Version == x.Version {
		if have, err := c.To.export(ctx, old); err == nil && have.sameContent(x) {
			if outdated, err := c.outdatedForPrevious(rec, old); !outdated {
				return err
			}
		}
	}
	return w.Put(ctx, x)
}

// prune deletes a record unless the source has it.
func (c *Copy) prune(ctx context.Context, w *Writer, id ID) error {
	if c.Kinds(id.Kind) {
		if rec, err := c.From.get(id); err != nil || rec != nil && c.From.owns(rec) {
			return err
		}
	}
	return w.delete(ctx, id)
}

// Clear deletes the data of the namespace.
func (s *Space) Clear(ctx context.Context, actor string) error {
	return (&Copy{From: s, To: s, Kinds: None, Actor: actor}).Run(ctx)
}

// Writer collects changes of a space, and writes them in as few transactions as it can.
type Writer struct {
	space *Space
	actor string
	txn   record.Txn
	moved []record.Lineage
	bytes int
}

// Writer returns a Writer whose transactions fail unless the namespace still has the hold of the space.
func (s *Space) Writer(actor string) *Writer { return &Writer{space: s, actor: actor} }

// Put stores an item.
func (w *Writer) Put(ctx context.Context, x *Item) error {
	op, err := w.space.restore(ctx, x)
	if err != nil {
		return err
	}
	return w.add(ctx, op, x.Lineage)
}

func (w *Writer) delete(ctx context.Context, id ID) error {
	if old, err := w.space.get(id); old == nil || !w.space.owns(old) {
		return err
	}
	return w.add(ctx, record.TxnOp{Type: record.TxnDelete, Key: w.space.keyOf(id)}, record.Lineage{})
}

func (w *Writer) add(ctx context.Context, op record.TxnOp, l record.Lineage) error {
	size := len(op.Key.Name) + len(op.Value)
	if op.Key.Shard != w.txn.Shard || len(w.moved) == pageRecords || w.bytes+size > pageBytes {
		if err := w.Flush(ctx); err != nil {
			return err
		}
	}
	w.txn.Shard, w.txn.Then, w.moved, w.bytes = op.Key.Shard, append(w.txn.Then, op), append(w.moved, l), w.bytes+size
	return nil
}

// Flush writes the collected changes.
func (w *Writer) Flush(ctx context.Context) error {
	if len(w.moved) == 0 {
		return nil
	}
	s, txn := w.space, w.txn
	txn.Writer = record.Writer{Time: time.Now().UnixNano(), Actor: w.actor, Message: "copied from another store"}
	x := &record.Transfer{Tenant: s.tenant, Namespace: s.namespace, Epoch: s.Hold, Lineages: w.moved}
	op := record.Op{Type: record.OpTransfer, Txn: &txn, Transfer: x}
	w.txn, w.moved, w.bytes = record.Txn{}, nil, 0
	result, err := s.Region.Propose(ctx, op)
	if err != nil || result.Status == record.StatusOK && len(txn.Compare) == 0 {
		return err
	}
	if result.Txn != nil && !result.Txn.Succeeded {
		return fault.New(fault.Conflict, "a record has changed meanwhile").WithHint("repeat the command")
	}
	return registry.Outcome(op, result)
}
