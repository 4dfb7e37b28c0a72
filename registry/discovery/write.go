package discovery

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// maxBatch and maxBatchBytes bound the instances of one transaction.
	maxBatch      = 256
	maxBatchBytes = 512 << 10
	// retryRejected is how long an instance waits after the region has rejected it.
	retryRejected = 5 * time.Second
)

// writer is the state of a worker's writes.
type writer struct {
	// limit is the size of the next batch. It shrinks to find an instance that the region rejects.
	limit int
	// rejected has such instances, and rejectedAt the time of the last.
	rejected   set[key]
	rejectedAt time.Time
	// quotaErr is set while the tenant's quota keeps instances out. They wait until addAfter.
	quotaErr error
	addAfter time.Time
	// writeErr is the error of the last attempt.
	writeErr   error
	lastChange time.Time
}

// batch is the content of one transaction.
type batch struct {
	edit  registry.Edit
	keys  []key
	bytes int
}

// write writes one batch of the waiting changes, and reports whether it should be called again.
func (w *worker) write(ctx context.Context, v *registry.View) (more bool, err error) {
	b := w.nextBatch(v)
	if len(b.keys) == 0 {
		return len(w.dirty) > 0, nil
	}
	op, err := w.transaction(v, b.edit)
	if err != nil {
		w.reject(b, err)
		return true, nil
	}
	if len(op.Txn.Then) > 0 {
		err = w.propose(ctx, op)
	}
	switch {
	case fault.Is(err, fault.Exhausted) || fault.Is(err, fault.TooLarge) || fault.Is(err, fault.Invalid):
		w.reject(b, err)
		return true, nil
	case fault.Is(err, fault.Conflict) && w.cfg.Views.View() != v: // compare again with the newer view
	case err != nil:
		return false, err
	default:
		w.limit, w.lastChange = min(2*w.limit, maxBatch), time.Now()
		w.metrics.wrote(ctx, len(b.keys))
		if len(b.edit.Deregister) > 0 {
			w.addAfter = time.Time{} // there is room again
		}
	}
	for _, k := range b.keys {
		w.dirty.add(k)
	}
	return true, nil
}

// nextBatch takes additions before removals, so that a service whose instances are replaced always has some.
func (w *worker) nextBatch(v *registry.View) *batch {
	b, queues := &batch{}, []set[key]{w.updates}
	if time.Now().After(w.addAfter) {
		queues = append(queues, w.adds)
	}
	if w.mayRemove() {
		queues = append(queues, w.removals)
	}
	for _, queue := range queues {
		for k := range queue {
			if len(b.keys) >= w.limit || b.bytes > maxBatchBytes {
				return b
			}
			w.addTo(b, v, k)
		}
	}
	return b
}

// addTo adds the change of an instance. The view may be newer than the one with which it was compared.
func (w *worker) addTo(b *batch, v *registry.View, k key) {
	at := w.instanceKey(k)
	have, _ := v.Instance(at)
	switch remove := w.removals.has(k); {
	case !w.owns(have) && (have != nil || remove):
		w.dirty.add(k)
		return
	case remove:
		b.edit.Deregister = append(b.edit.Deregister, at)
	default:
		x := w.source.entry(k)
		registration, health := x.differences(have)
		if registration {
			b.edit.Import, b.bytes = append(b.edit.Import, x.instance), b.bytes+proto.Size(x.instance)
		}
		if health {
			b.edit.Status = append(b.edit.Status, registry.StatusEdit{Key: at, Status: x.status()})
		}
	}
	b.keys = append(b.keys, k)
}

// transaction returns the operation of an edit, which holds only while the resource is unchanged.
func (w *worker) transaction(v *registry.View, e registry.Edit) (record.Op, error) {
	op, err := registry.EditOp(v, e, registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actorOf(w.ref)}})
	if err != nil {
		return op, err
	}
	resource, err := registry.ResourceKey(v, w.ref)
	op.Txn.Compare = append(op.Txn.Compare, record.Compare{
		Key: resource, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: v.WrittenAt(w.ref),
	})
	op.Txn.Else = nil // a conflict needs no explanation
	return op, err
}

// propose applies a transaction, and waits until the view shows its result or what it conflicts with.
func (w *worker) propose(ctx context.Context, op record.Op) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	res, err := w.cfg.Region.Propose(ctx, op)
	if err != nil {
		return err
	}
	if err := w.cfg.Views.Wait(ctx, record.Positions{Data: res.Revision}); err != nil || res.Txn.Succeeded {
		return err
	}
	return fault.New(fault.Conflict, "the instances or the discovery resource were modified concurrently")
}

// reject halves a batch that the region does not accept, until one instance is left to set aside.
func (w *worker) reject(b *batch, err error) {
	k := b.keys[0]
	switch {
	case len(b.keys) > 1:
		w.limit = len(b.keys) / 2
	case w.adds.has(k) && fault.Is(err, fault.Exhausted):
		w.quotaErr, w.addAfter = err, time.Now().Add(retryRejected)
	default:
		w.adds.remove(k)
		w.updates.remove(k)
		w.removals.remove(k)
		w.rejected.add(k)
		w.rejectedAt = time.Now()
		w.problems.set(problemKey{ofInstance, k}, "instance/"+k.service+"/"+k.id, err.Error())
	}
}
