package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// ErrLeftQueue is the cause of the error for a contender whose key was deleted while it waited.
var ErrLeftQueue = errors.New("left the queue")

// Claim is the request of a lease for a lock. An election is a lock whose holder publishes a value, and a
// semaphore is a lock with several permits.
type Claim struct {
	Name  string
	Lease uint64
	// Permits is the number of holders that the lock allows; 0 means 1.
	Permits uint64
	Value   []byte
	// KeepValue leaves the value alone if the lease is already in the queue.
	KeepValue bool
}

func (c *Claim) key() string { return record.LockKey(c.Name, c.Lease) }

// Lock is the state of a lock at one revision.
type Lock struct {
	Name     string
	Queue    state.Queue
	Revision uint64
	// Acquired is the lock of a session on the key with the same name. Only Locks sets it.
	Acquired *SessionLock
}

// Find returns the position of a lease in the queue, or -1, and whether it holds the lock.
func (l *Lock) Find(lease uint64) (position int, holds bool) {
	position = slices.IndexFunc(l.Queue, func(r record.Record) bool { return r.Lease == lease })
	return position, position >= 0 && position < len(l.Queue.Holders())
}

func (s Space) lockPlace(ctx context.Context, name string) (place, error) {
	if err := s.allowRead(Prefix(name + "/")); err != nil {
		return place{}, err
	}
	return s.resolve(ctx)
}

// Lock returns the contenders for a lock.
func (s Space) Lock(ctx context.Context, name string) (Lock, error) {
	at, err := s.lockPlace(ctx, name)
	if err != nil {
		return Lock{}, err
	}
	return s.keys.lock(ctx, at, name, false)
}

func (k *Keys) lock(ctx context.Context, at place, name string, local bool) (Lock, error) {
	snap, err := k.pin(ctx, at, local)
	if err != nil {
		return Lock{}, err
	}
	defer snap.release()
	q, err := state.ReadQueue(snap.rows, at.key(name), 0)
	return Lock{Name: name, Queue: q, Revision: snap.revision}, err
}

// Locks returns at most limit locks whose names have a prefix and sort after a name, and whether there are more.
func (s Space) Locks(ctx context.Context, prefix, after string, limit int) (locks []Lock, more bool, revision uint64, err error) {
	if err := s.allow(access.VerbList, Prefix(prefix)); err != nil {
		return nil, false, 0, err
	}
	snap, err := s.open(ctx, false)
	if err != nil {
		return nil, false, 0, err
	}
	defer snap.release()
	names, err := snap.lockNames(prefix, after, limit+1)
	if err != nil {
		return nil, false, 0, err
	}
	acquired, err := s.keys.acquiredKeys(ctx, snap, Span{max(prefix, after+"\x00"), record.PrefixEnd(prefix)}, limit+1)
	names = slices.Compact(slices.Sorted(slices.Values(append(names, acquired...))))
	for i := 0; err == nil && i < min(limit, len(names)); i++ {
		l := Lock{Name: names[i], Revision: snap.revision}
		l.Queue, err = state.ReadQueue(snap.rows, snap.key(l.Name), 0)
		if _, held := slices.BinarySearch(acquired, l.Name); held && err == nil {
			l.Acquired, err = s.sessionLock(snap, l.Name)
		}
		locks = append(locks, l)
	}
	return locks, len(names) > limit, snap.revision, err
}

// lockNames returns the first limit locks after a name whose keys have a prefix. Those of the prefix `a/` include the lock `a`.
func (s *snapshot) lockNames(prefix, after string, limit int) (names []string, err error) {
	spans := []Span{Prefix(prefix)}
	if name, ok := strings.CutSuffix(prefix, "/"); ok {
		spans = []Span{One(name), Prefix(prefix)}
	}
	for _, span := range spans {
		found, err := state.Locks(s.rows, s.key(max(span.From, after+"\x00")).Until(span.To), limit-len(names))
		if err != nil {
			return nil, err
		}
		names = append(names, found...)
	}
	return names, nil
}

// Enqueue adds a lease to the queue of a lock. A lease that is already there keeps its position, and its
// value is replaced.
func (s Space) Enqueue(ctx context.Context, c *Claim) (Lock, error) {
	if err := cmp.Or(s.allow(access.VerbPut, One(c.key())), s.allow(access.VerbDelete, One(c.key()))); err != nil {
		return Lock{}, err
	}
	at, err := s.lockPlace(ctx, c.Name)
	if err != nil {
		return Lock{}, err
	}
	if err := s.keys.checkLease(ctx, at, c.Lease); err != nil {
		return Lock{}, err
	}
	if err := s.allowAttached(ctx, at, access.VerbPut, []uint64{c.Lease}, true); err != nil {
		return Lock{}, err
	}
	l, err := s.keys.lock(ctx, at, c.Name, true)
	if err != nil {
		return Lock{}, err
	}
	if err := c.agrees(l.Queue); err != nil {
		return Lock{}, err
	}
	i, _ := l.Find(c.Lease)
	if i >= 0 && (c.KeepValue || bytes.Equal(l.Queue[i].Value, c.Value)) {
		return l, nil
	}
	put := &Put{Key: c.key(), Value: c.Value, Lease: c.Lease}
	if c.Permits > 1 {
		put.Flags = c.Permits
	}
	if _, err := s.run(ctx, at, &Txn{Then: []Op{{Put: put}}}, nil, false); err != nil {
		return Lock{}, err
	}
	return s.keys.lock(ctx, at, c.Name, true)
}

// checkLease catches up with the region, and returns an error unless a lease can hold a lock.
func (k *Keys) checkLease(ctx context.Context, at place, id uint64) error {
	snap, err := k.pin(ctx, at, false)
	if err != nil {
		return err
	}
	defer snap.release()
	switch l, found, err := state.ReadLease(snap.rows, at.lease(id)); {
	case err != nil:
		return err
	case !found:
		return errNoLease(id)
	case l.Release:
		return fault.Field("lease", "keeps its keys when it ends, so it cannot hold a lock")
	}
	return nil
}

// agrees rejects a claim with another number of permits than the holders have. Claims that arrive together
// can still disagree; the later one then waits until it is first.
func (c *Claim) agrees(q state.Queue) error {
	if len(q) == 0 || q[0].Permits() == max(c.Permits, 1) {
		return nil
	}
	return fault.New(fault.Conflict, "lock %q has the limit %d, but the request specifies %d", c.Name, q[0].Permits(), max(c.Permits, 1)).
		WithHint("use the same limit in every client")
}

// Await waits until a lease in the queue of a lock holds it. If ctx ends first, it returns the last state
// with the error, and the lease stays in the queue.
func (s Space) Await(ctx context.Context, l Lock, lease uint64) (Lock, error) {
	at, err := s.lockPlace(ctx, l.Name)
	if err != nil {
		return l, err
	}
	for {
		position, holds := l.Find(lease)
		if holds {
			return l, nil
		}
		if position < 0 {
			return l, fault.Wrap(fault.NotFound, ErrLeftQueue, "lease %s no longer waits for lock %q: it has ended, or was released", record.LeaseHex(lease), l.Name)
		}
		// The lease cannot hold the lock while all of its closest predecessors remain. Watching only
		// those keeps a release from waking every waiter.
		var spans []Span
		for _, r := range l.Queue[max(position-int(min(l.Queue[position].Permits(), uint64(position))), 0) : position+1] {
			spans = append(spans, One(r.Key.Name))
		}
		if err := s.awaitChange(ctx, at, spans, l.Revision); err != nil {
			return l, err
		}
		next, err := s.keys.lock(ctx, at, l.Name, false)
		if err != nil {
			return l, err
		}
		l = next
	}
}

// Changed waits for a change under the name of a lock, and returns its state afterwards.
func (s Space) Changed(ctx context.Context, l Lock) (Lock, error) {
	at, err := s.lockPlace(ctx, l.Name)
	if err == nil {
		err = s.awaitChange(ctx, at, []Span{Prefix(l.Name + "/")}, l.Revision)
	}
	if err != nil {
		return l, err
	}
	return s.keys.lock(ctx, at, l.Name, true)
}

// awaitChange waits until a key of some spans has changed after a revision, or that is no longer known.
func (s Space) awaitChange(ctx context.Context, at place, spans []Span, revision uint64) error {
	stream := s.openStream(at)
	defer stream.Close()
	for i, span := range spans {
		if err := stream.add(Watch{ID: int64(i), Span: span, Start: revision + 1}); err != nil {
			return err
		}
	}
	for {
		messages, err := stream.Next(ctx)
		if err != nil || slices.ContainsFunc(messages, func(m Message) bool { return m.Type != Created }) {
			return err
		}
	}
}

// Dequeue releases a lock, or stops waiting for it. With a token, it leaves a later claim of the same
// lease alone. The count of the result is 0 if there was nothing to release.
func (s Space) Dequeue(ctx context.Context, name string, lease, token uint64) (Result, error) {
	key := One(record.LockKey(name, lease))
	t := &Txn{Then: []Op{{Delete: &Delete{Span: key}}}}
	if token != 0 {
		t.If = []Compare{{Span: key, Target: record.CompareCreateRevision, Operator: record.CompareEqual, Number: int64(token)}}
	}
	result, err := s.Txn(ctx, t, nil, false)
	if len(result.Results) > 0 {
		result.Count = result.Results[0].Count
	}
	return result, err
}

// Withdraw removes a waiter from the queue of a lock. It leaves a contender that has become a holder alone,
// because a repeated call, possibly on another node, may already have told the client so.
func (s Space) Withdraw(ctx context.Context, name string, waiter *record.Record) error {
	key, token := One(waiter.Key.Name), int64(waiter.CreateRevision)
	_, err := s.Txn(ctx, &Txn{
		If: []Compare{
			{Span: key, Target: record.CompareCreateRevision, Operator: record.CompareEqual, Number: token},
			{Span: One(name), Target: record.CompareLock, Operator: record.CompareNotEqual, Number: token},
		},
		Then: []Op{{Delete: &Delete{Span: key}}},
	}, nil, false)
	return err
}
