package vaultengines

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/secrets/rotation"
)

// dropBatch is the number of logins that one session drops.
const dropBatch = 64

// Urgency says what a revocation does after it has ended a lease.
type Urgency uint8

// The urgencies.
const (
	// Queue leaves the login to the leader.
	Queue Urgency = iota
	// Wait drops the login. If that fails, the leader keeps trying.
	Wait
	// Force tries to drop the login, and removes the lease in any case.
	Force
)

func always(*Lease) bool { return true }

// Revoke ends a lease. It does nothing if the lease does not exist.
func (s *Space) Revoke(ctx context.Context, id string, urgency Urgency) error {
	return s.revoke(ctx, []string{id}, urgency)
}

// RevokePrefix ends the lease with an ID, or those below a path.
func (s *Space) RevokePrefix(ctx context.Context, prefix string, urgency Urgency) error {
	var ids []string
	prefix = strings.TrimSuffix(prefix, "/")
	for l, err := range s.leases(ctx, prefix) {
		if err != nil {
			return err
		}
		if strings.HasPrefix(l.ID+"/", prefix+"/") {
			ids = append(ids, l.ID)
		}
	}
	return s.revoke(ctx, ids, urgency)
}

func (s *Space) revoke(ctx context.Context, ids []string, urgency Urgency) (failure error) {
	byConnection := map[[2]string][]*Lease{}
	for _, id := range ids {
		l, err := s.end(ctx, id, always)
		if err != nil && (l == nil || urgency == Queue) {
			return err
		}
		if l != nil && urgency != Queue {
			at := [2]string{l.Mount, l.Connection}
			byConnection[at] = append(byConnection[at], l)
		}
	}
	for _, ended := range byConnection {
		s.drop(ctx, ended, func(l *Lease, err error) {
			if err != nil && urgency == Force {
				err = s.forget(ctx, l)
			}
			failure = cmp.Or(failure, err)
		})
	}
	return failure
}

// end marks a lease as ended if it is due, so that it cannot be renewed. It returns the lease if it has ended,
// and also beside the error if the region has no space for the mark, because the login can be dropped without it.
func (s *Space) end(ctx context.Context, id string, due func(*Lease) bool) (l *Lease, err error) {
	err = s.change(ctx, nil, func(t *txn) (err error) {
		if l, err = watch[Lease](ctx, t, leasePrefix+id); l == nil || err != nil || l.Ended || !due(l) {
			return err
		}
		l.Ended = true
		return t.put(leasePrefix+id, l)
	})
	if l == nil || !l.Ended || err != nil && !fault.Is(err, fault.Exhausted) {
		return nil, err
	}
	return l, err
}

// drop drops the logins of ended leases of one connection, removes those leases, and reports the result
// of each.
func (s *Space) drop(ctx context.Context, ended []*Lease, report func(*Lease, error)) {
	var unreachable error
	for batch := range slices.Chunk(ended, dropBatch) {
		m := s.withID(batch[0].Mount)
		if m == nil {
			unreachable = fault.New(fault.Conflict, "the mount of the lease does not exist")
		}
		if unreachable == nil {
			unreachable = s.withSession(ctx, m, batch[0].Connection, func(session *rotation.Session) error {
				for _, l := range batch { // first for all, because any of them may hold a lock that blocks the others
					session.DisableLogin(ctx, l.User)
				}
				for _, l := range batch {
					report(l, s.dropLogin(ctx, session, m, l))
				}
				return nil
			})
		}
		for i := 0; unreachable != nil && i < len(batch); i++ {
			report(batch[i], unreachable)
		}
	}
}

func (s *Space) dropLogin(ctx context.Context, session *rotation.Session, m *Mount, l *Lease) error {
	r, err := s.Role(ctx, m, l.Role)
	if err != nil {
		return err
	}
	_, statements := l.statements(r)
	if err := session.DropLogin(ctx, l.User, statements); err != nil {
		return err
	}
	return s.forget(ctx, l)
}

func (s *Space) forget(ctx context.Context, l *Lease) error {
	return s.discard(ctx, nil, leasePrefix+l.ID)
}
