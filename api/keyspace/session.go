package keyspace

import (
	"context"
	"errors"
	"slices"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Session describes a new session: a lease with a record, which can acquire keys. It is authorized like any lease.
type Session struct {
	ID string
	// TTL is that of the lease; 0 means that it never expires.
	TTL time.Duration
	// Release keeps the keys when the session ends.
	Release   bool
	LockDelay time.Duration
	// Value is the value of the record.
	Value []byte
}

// AllowSession returns an error unless the caller may create sessions.
func (s Space) AllowSession() error { return s.allowLease(access.VerbCreate) }

// CreateSession creates a session, and returns its revision.
func (s Space) CreateSession(ctx context.Context, n *Session) (uint64, error) {
	at, err := s.leasePlace(ctx, access.VerbCreate)
	if err != nil {
		return 0, err
	}
	grant := &record.Grant{
		Lease: at.lease(record.SessionLease(n.ID)), TTL: int64(n.TTL), Release: n.Release, Owner: s.caller.Principal.Name,
		Session: &record.Session{ID: n.ID, LockDelay: int64(n.LockDelay), Value: n.Value},
	}
	if n.TTL == 0 {
		grant.TTL = record.MaxLeaseTTL
	}
	result, err := s.propose(ctx, at, record.Op{Type: record.OpGrant, Grant: grant}, nil)
	return result.Revision, err
}

// DestroySession ends a session, if it exists. The caller must be allowed to delete each of its keys.
func (s Space) DestroySession(ctx context.Context, id string) error {
	if _, err := s.Revoke(ctx, record.SessionLease(id), nil); !errors.Is(err, ErrNoLease) {
		return err
	}
	return nil
}

// RenewSession restarts the TTL of a session, and returns its record. It returns nil if there is no such session.
func (s Space) RenewSession(ctx context.Context, id string) (*record.Record, error) {
	lives, err := s.KeepAlive(ctx, []uint64{record.SessionLease(id)})
	if err != nil || lives[0].TTL == 0 {
		return nil, err
	}
	at, err := s.resolve(ctx)
	if err != nil {
		return nil, err
	}
	for _, level := range [...]record.Level{record.LevelLocal, record.LevelLinearizable} {
		rec, found, _, err := s.keys.cfg.Region.Get(ctx, record.SessionKey(at.tenant, at.namespace, id), 0, level)
		if err != nil {
			return nil, err
		}
		if found {
			return &rec, nil
		}
	}
	return nil, nil
}

// Sessions returns the records of the sessions whose IDs are in a span. It omits those that hold a key which the caller
// may not get.
func (s Space) Sessions(ctx context.Context, span Span, local bool) (sessions []*record.Record, l Listing, err error) {
	verb := access.VerbList
	if span.Single() {
		verb = access.VerbGet
	}
	at, err := s.leasePlace(ctx, verb)
	if err != nil {
		return nil, Listing{}, err
	}
	snap, err := s.keys.pin(ctx, at, local)
	if err != nil {
		return nil, Listing{}, err
	}
	defer snap.release()
	l, err = s.keys.latest(ctx, snap, record.KindSession, span, local, func(r *record.Record) { sessions = append(sessions, owned(r)) })
	if err != nil || s.unrestricted(access.VerbGet) {
		return sessions, l, err
	}
	visible, p := sessions[:0], s.caller.Current()
	for _, r := range sessions {
		names, err := state.LeaseKeys(snap.rows, at.lease(record.SessionLease(r.Key.Name)))
		if err != nil {
			return nil, Listing{}, err
		}
		if slices.ContainsFunc(names, func(name string) bool { return !p.Allows(s.Request(access.VerbGet, One(name))) }) {
			l.Filtered = true
		} else {
			visible = append(visible, r)
		}
	}
	return visible, l, nil
}
