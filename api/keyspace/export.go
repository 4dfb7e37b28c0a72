package keyspace

import (
	"cmp"
	"context"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// leasePage is the number of leases that an export reads at a time.
const leasePage = 1024

// Export is all keys and leases of a namespace at one moment. It must be closed.
type Export struct{ snap *snapshot }

// AllowAdmin returns an error unless the caller administers all keys of the namespace.
func (s Space) AllowAdmin() error { return s.allow(access.VerbAdmin, Span{}) }

// AllowExport returns an error unless the caller administers the namespace's keys and may list them and its leases.
func (s Space) AllowExport() error {
	return cmp.Or(s.AllowAdmin(), s.allow(access.VerbList, Span{}), s.allowLease(access.VerbList))
}

// Export pins the namespace. Unless local is set, it includes every acknowledged write.
func (s Space) Export(ctx context.Context, local bool) (Export, error) {
	if err := s.AllowExport(); err != nil {
		return Export{}, err
	}
	snap, err := s.open(ctx, local)
	return Export{snap}, err
}

// Close releases the state.
func (e Export) Close() { e.snap.release() }

// Revision returns the revision of the export.
func (e Export) Revision() uint64 { return e.snap.revision }

// Floor returns the revision at which the keys are compacted, or 0.
func (e Export) Floor() (uint64, error) {
	return state.KeyFloor(e.snap.rows, e.snap.tenant, e.snap.namespace)
}

// EachKey calls fn with the keys as of a revision, in order. A record is valid during the call.
func (e Export) EachKey(ctx context.Context, revision uint64, fn func(*record.Record) error) error {
	failed := e.snap.readable(revision)
	if failed != nil {
		return failed
	}
	err := state.EachRecord(e.snap.rows, e.snap.key("").Until(""), revision, func(rec *record.Record) bool {
		failed = cmp.Or(ctx.Err(), fn(rec))
		return failed == nil
	})
	return cmp.Or(err, failed)
}

// EachLease calls fn with the leases, in the order of their IDs.
func (e Export) EachLease(ctx context.Context, fn func(*record.Lease) error) error {
	for from := uint64(0); ; {
		page, err := state.Leases(e.snap.rows, e.snap.lease(from), leasePage+1)
		for i := 0; err == nil && i < min(len(page), leasePage); i++ {
			err = fn(&page[i])
		}
		if err = cmp.Or(err, ctx.Err()); err != nil || len(page) <= leasePage {
			return err
		}
		from = page[leasePage].ID
	}
}

// Uses reports whether the caller may read or write any key of the namespace.
func (s Space) Uses() bool {
	for _, verb := range []access.Verb{access.VerbGet, access.VerbList, access.VerbPut} {
		if s.caller.Current().Allows(withMatch(s.Request(verb, Span{}), access.MatchAny)) {
			return true
		}
	}
	return false
}

// Size returns the bytes that the namespace stores, history included, and its tenant's quota of bytes, which
// is 0 if there is none. Both are 0 for a caller who does not use the namespace.
func (s Space) Size(ctx context.Context) (stored, quota uint64, err error) {
	if !s.Uses() {
		return 0, 0, nil
	}
	snap, err := s.open(ctx, true)
	if err != nil {
		return 0, 0, err
	}
	defer snap.release()
	namespace, _, err := state.Count(snap.rows, snap.tenant, snap.namespace)
	if err != nil {
		return 0, 0, err
	}
	tenant, _, err := state.Count(snap.rows, snap.tenant, 0)
	return namespace.Bytes + namespace.History, tenant.Quota[record.LimitBytes], err
}
