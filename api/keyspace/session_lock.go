package keyspace

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// SessionLock is a key that a session has acquired.
type SessionLock struct {
	Key record.Record
	// Session is the value of the session's record, or nil if the caller may not read it.
	Session []byte
}

// SessionLock returns the lock on a key, from the local state. It returns nil if no session holds
// the key, or if the caller may not get it.
func (s Space) SessionLock(ctx context.Context, key string) (*SessionLock, error) {
	if !s.caller.Current().Allows(s.Request(access.VerbGet, One(key))) {
		return nil, nil
	}
	snap, err := s.open(ctx, true)
	if err != nil {
		return nil, err
	}
	defer snap.release()
	return s.sessionLock(snap, key)
}

func (s Space) sessionLock(snap *snapshot, key string) (*SessionLock, error) {
	r, found, err := state.Get(snap.rows, snap.key(key), 0)
	if err != nil || !found || r.Attributes.Session == "" {
		return nil, err
	}
	l := &SessionLock{Key: r}
	if s.caller.Current().Allows(s.leaseRequest(access.VerbGet)) {
		l.Session, err = s.sessionValue(snap, r.Attributes.Session)
	}
	return l, err
}

// sessionValue returns the value of a session's record. It returns nil for an empty ID, and if the
// session holds a key that the caller may not get.
func (s Space) sessionValue(snap *snapshot, id string) ([]byte, error) {
	if id == "" {
		return nil, nil
	}
	if !s.unrestricted(access.VerbGet) {
		if _, err := s.attached(snap, record.SessionLease(id), access.VerbGet); fault.Is(err, fault.Denied) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	r, _, err := state.Get(snap.rows, record.SessionKey(snap.tenant, snap.namespace, id), 0)
	return r.Value, err
}

// acquiredKeys returns the first limit keys in a span that sessions hold. Its cost depends on the
// sessions of the namespace, and not on its other keys.
func (k *Keys) acquiredKeys(ctx context.Context, snap *snapshot, span Span, limit int) (keys []string, err error) {
	var leases []uint64
	if _, err := k.latest(ctx, snap, record.KindSession, Span{}, true, func(r *record.Record) {
		leases = append(leases, record.SessionLease(r.Key.Name))
	}); err != nil {
		return nil, err
	}
	for _, id := range leases {
		held, err := state.LeaseKeys(snap.rows, snap.lease(id))
		if err != nil {
			return nil, err
		}
		for _, key := range held {
			if at, _ := slices.BinarySearch(keys, key); at < limit && span.Contains(key) {
				keys = slices.Insert(keys[:min(len(keys), limit-1)], at, key)
			}
		}
	}
	return keys, nil
}

// KeepFlags copies the current flags and lock index of a key to a put. The caller must make the put
// conditional on the revision of the key.
func (s Space) KeepFlags(ctx context.Context, p *Put) error {
	if err := s.allow(access.VerbPut, One(p.Key)); err != nil {
		return err
	}
	snap, err := s.open(ctx, false)
	if err != nil {
		return err
	}
	defer snap.release()
	r, _, err := state.Get(snap.rows, snap.key(p.Key), 0)
	p.Flags, p.LockIndex = r.Attributes.Flags, r.Attributes.LockIndex
	return err
}
