package keyspace

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Lease is a lease and its remaining time.
type Lease struct {
	record.Lease
	Remaining time.Duration
	// Names are the attached keys, if they were asked for.
	Names []string
	// SessionValue is the value of the record of the lease's session, if the caller may read it.
	SessionValue []byte
}

// allowLease requires a verb on the leases of the namespace. Leases have no names, so rules cannot
// select some of them.
func (s Space) allowLease(verb access.Verb) error {
	return s.caller.Decide(s.leaseRequest(verb))
}

func (s Space) leaseRequest(verb access.Verb) access.Request {
	return access.Request{Verb: verb, Kind: access.KindLease, Tenant: s.name.Tenant, Namespace: s.name.Namespace, Match: access.MatchPrefix}
}

func (s Space) leasePlace(ctx context.Context, verb access.Verb) (place, error) {
	if err := s.allowLease(verb); err != nil {
		return place{}, err
	}
	return s.resolve(ctx)
}

// Grant creates a lease, and returns its ID. If id is 0, it chooses one. With release, the keys are kept
// when the lease ends.
func (s Space) Grant(ctx context.Context, id uint64, ttl time.Duration, release bool, options *pb.WriteOptions) (uint64, record.Result, error) {
	w, err := s.PrepareGrant(ctx, id, ttl, release, options)
	if err != nil {
		return 0, record.Result{}, err
	}
	result, err := w.Judge(w.Store.Apply(ctx, w.Op))
	return w.Op.Grant.Lease.ID, result, err
}

// PrepareGrant is Grant up to its proposal.
func (s Space) PrepareGrant(ctx context.Context, id uint64, ttl time.Duration, release bool, options *pb.WriteOptions) (*Write, error) {
	at, err := s.leasePlace(ctx, access.VerbCreate)
	if err != nil {
		return nil, err
	}
	if id == 0 {
		id = newLeaseID(options.GetRequestId())
	}
	grant := &record.Grant{Lease: at.lease(id), TTL: int64(ttl), Release: release, Owner: s.caller.Principal.Name}
	return s.prepare(ctx, at, record.Op{Type: record.OpGrant, Grant: grant}, options), nil
}

// newLeaseID returns a positive ID. A retry with the same request ID gets the same one.
func newLeaseID(request string) uint64 {
	if request == "" {
		request = rand.Text()
	}
	sum := sha256.Sum256([]byte(request))
	return max(binary.BigEndian.Uint64(sum[:])&math.MaxInt64, 1)
}

const hintNoLease = "it has expired, was revoked, or was never granted in this tenant and namespace; check -t and -n"

func errNoLease(id uint64) error {
	return fault.Wrap(fault.NotFound, ErrNoLease, "lease %s does not exist", record.LeaseHex(id)).WithHint(hintNoLease)
}

// Revoke ends a lease. The caller must be allowed to delete each of its keys.
func (s Space) Revoke(ctx context.Context, id uint64, options *pb.WriteOptions) (record.Result, error) {
	w, err := s.PrepareRevoke(ctx, id, options)
	if err != nil {
		return record.Result{}, err
	}
	return w.Judge(w.Store.Apply(ctx, w.Op))
}

// PrepareRevoke is Revoke up to its proposal.
func (s Space) PrepareRevoke(ctx context.Context, id uint64, options *pb.WriteOptions) (*Write, error) {
	at, err := s.leasePlace(ctx, access.VerbDelete)
	if err != nil {
		return nil, err
	}
	if err := s.allowAttached(ctx, at, access.VerbDelete, []uint64{id}, false); err != nil {
		return nil, err
	}
	return s.prepare(ctx, at, record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: at.lease(id)}}, options), nil
}

// allowAttached requires a verb on each key of some leases.
func (s Space) allowAttached(ctx context.Context, at place, verb access.Verb, ids []uint64, local bool) error {
	if len(ids) == 0 || s.unrestricted(verb) {
		return nil
	}
	snap, err := s.keys.pin(ctx, at, local)
	if err != nil {
		return err
	}
	defer snap.release()
	for i := 0; i < len(ids) && err == nil; i++ {
		_, err = s.attached(snap, ids[i], verb)
	}
	return err
}

// allowAttach requires that the caller may write every key of the leases to which a transaction attaches
// keys. Otherwise it could keep their owners from revoking them.
func (s Space) allowAttach(ctx context.Context, at place, t *Txn) error {
	var ids []uint64
	t.any(func(op Op) bool {
		if op.Put != nil && op.Put.Lease != 0 && !slices.Contains(ids, op.Put.Lease) {
			ids = append(ids, op.Put.Lease)
		}
		return false
	})
	return s.allowAttached(ctx, at, access.VerbPut, ids, false)
}

// attached returns the keys of a lease, and requires a verb on each. The error does not name the key.
func (s Space) attached(snap *snapshot, id uint64, verb access.Verb) ([]string, error) {
	names, err := state.LeaseKeys(snap.rows, snap.lease(id))
	for _, name := range names {
		if !s.caller.Current().Allows(s.Request(verb, One(name))) {
			return nil, fault.Deny(s.caller.Principal.Name, "lease %s has a key that it may not %s", record.LeaseHex(id), verb)
		}
	}
	return names, err
}

// KeepAlive renews at most lease.MaxBatch leases. A lease that does not exist has the zero Life.
//
// The caller must be allowed to put each of their keys. That check does not wait for the leader, so it can
// miss a key that has just been attached.
func (s Space) KeepAlive(ctx context.Context, ids []uint64) ([]lease.Life, error) {
	r, err := s.Renew(ctx, ids)
	if err != nil {
		return nil, err
	}
	lives, err := r.Wait()
	if err != nil {
		return nil, err
	}
	return lives, s.ConfirmEnded(ctx, lives)
}

// Renew starts a KeepAlive, and does not wait for it. Pass its result to ConfirmEnded.
func (s Space) Renew(ctx context.Context, ids []uint64) (*lease.Renewal, error) {
	at, err := s.leasePlace(ctx, access.VerbHeartbeat)
	if err != nil {
		return nil, err
	}
	if len(ids) > lease.MaxBatch {
		return nil, fault.New(fault.TooLarge, "a request renews %d leases; the limit is %d", len(ids), lease.MaxBatch)
	}
	if err := s.allowAttached(ctx, at, access.VerbPut, ids, true); err != nil {
		return nil, err
	}
	keys := make([]record.LeaseKey, len(ids))
	for i, id := range ids {
		keys[i] = at.lease(id)
	}
	return s.keys.cfg.Region.Leases().Renew(ctx, keys)
}

// Lease returns one lease and the current revision. With names, it includes the attached keys, which the
// caller must be allowed to get.
func (s Space) Lease(ctx context.Context, id uint64, names bool) (Lease, uint64, error) {
	at, err := s.leasePlace(ctx, access.VerbGet)
	if err != nil {
		return Lease{}, 0, err
	}
	lives, err := s.keys.cfg.Region.Leases().Inspect(ctx, []record.LeaseKey{at.lease(id)})
	if err != nil {
		return Lease{}, 0, err
	}
	snap, err := s.keys.pin(ctx, at, false)
	if err != nil {
		return Lease{}, 0, err
	}
	defer snap.release()
	stored, found, err := state.ReadLease(snap.rows, at.lease(id))
	if err != nil {
		return Lease{}, 0, err
	}
	if !found {
		return Lease{}, snap.revision, errNoLease(id)
	}
	l := Lease{Lease: stored, Remaining: lives[0].Remaining}
	if l.SessionValue, err = s.sessionValue(snap, stored.Session); err != nil {
		return Lease{}, 0, err
	}
	if names {
		l.Names, err = s.attached(snap, id, access.VerbGet)
	} else if !s.unrestricted(access.VerbGet) {
		if _, hidden := s.attached(snap, id, access.VerbGet); hidden != nil {
			l.Keys = 0
		}
	}
	return l, snap.revision, err
}

// Leases returns the leases with IDs from a given one, and the current revision. With a limit of 0 it
// returns all of them, without their remaining time. Otherwise, the limit is at most lease.MaxBatch.
func (s Space) Leases(ctx context.Context, from uint64, limit int) ([]Lease, uint64, error) {
	at, err := s.leasePlace(ctx, access.VerbList)
	if err != nil {
		return nil, 0, err
	}
	snap, err := s.keys.pin(ctx, at, false)
	if err != nil {
		return nil, 0, err
	}
	stored, err := s.visibleLeases(snap, from, limit)
	leases, keys := make([]Lease, len(stored)), make([]record.LeaseKey, len(stored))
	for i := 0; err == nil && i < len(stored); i++ {
		leases[i].Lease, keys[i] = stored[i], stored[i].LeaseKey
		if limit > 0 {
			leases[i].SessionValue, err = s.sessionValue(snap, stored[i].Session)
		}
	}
	if snap.release(); err != nil {
		return nil, 0, err
	}
	if limit == 0 || len(keys) == 0 {
		return leases, snap.revision, nil
	}
	lives, err := s.keys.cfg.Region.Leases().Inspect(ctx, keys)
	for i := range lives {
		leases[i].Remaining = lives[i].Remaining
	}
	return leases, snap.revision, err
}
