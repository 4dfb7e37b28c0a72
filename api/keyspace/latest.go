package keyspace

import (
	"context"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Listing describes a read of the latest records of a span.
type Listing struct {
	// Index is the revision of the last change in the span, including deletions, and at least 1. It never decreases.
	Index uint64
	// Filtered is set if the span has records that the caller may not see.
	Filtered bool
	// Age is how long ago a local read was known to be current.
	Age time.Duration
}

// allowSome requires a verb on at least one resource of a kind in the namespace.
func (s Space) allowSome(verb access.Verb, kind access.Thing) error {
	return s.caller.Decide(access.Request{Verb: verb, Kind: kind, Tenant: s.name.Tenant, Namespace: s.name.Namespace, Match: access.MatchAny})
}

// listable wraps fn so that it skips the keys of a span that the caller may not list, and notes that in filtered.
func (s Space) listable(span Span, filtered *bool, fn func(*record.Record) bool) func(*record.Record) bool {
	p := s.caller.Current()
	if p.Allows(s.Request(access.VerbList, span)) {
		return fn
	}
	return func(r *record.Record) bool {
		if p.Allows(s.Request(access.VerbList, One(r.Key.Name))) {
			return fn(r)
		}
		*filtered = true
		return true
	}
}

// Key returns the latest version of a key, or nil. Its value must not be changed.
func (s Space) Key(ctx context.Context, key string, local bool) (*record.Record, Listing, error) {
	result, err := s.Read(ctx, &Read{Span: One(key)}, local)
	if err != nil {
		return nil, Listing{}, err
	}
	if len(result.Records) > 0 {
		return &result.Records[0], Listing{Index: result.Records[0].ModifyRevision, Age: s.keys.age(local)}, nil
	}
	snap, err := s.open(ctx, true)
	if err != nil {
		return nil, Listing{}, err
	}
	defer snap.release()
	var created *record.Record // since the read above
	l, err := s.keys.latest(ctx, snap, record.KindKV, One(key), local, func(r *record.Record) { created = owned(r) })
	return created, l, err
}

// Tree calls fn with the latest keys that have a prefix and that the caller may list, in order. A record is valid
// during the call. fn returns the size of what it keeps, which is limited to MaxResultBytes in total.
func (s Space) Tree(ctx context.Context, prefix string, local bool, fn func(*record.Record) int) (Listing, error) {
	if err := s.allowSome(access.VerbList, record.KindKV); err != nil {
		return Listing{}, err
	}
	snap, err := s.open(ctx, local)
	if err != nil {
		return Listing{}, err
	}
	defer snap.release()
	filtered, room := false, MaxResultBytes
	visit := s.listable(Prefix(prefix), &filtered, func(r *record.Record) bool {
		if room >= 0 {
			room -= fn(r)
		}
		return true
	})
	l, err := s.keys.latest(ctx, snap, record.KindKV, Prefix(prefix), local, func(r *record.Record) { visit(r) })
	if l.Filtered = filtered; err == nil && room < 0 {
		err = errResponseTooLarge()
	}
	return l, err
}

func (k *Keys) latest(ctx context.Context, snap *snapshot, kind record.Kind, span Span, local bool, fn func(*record.Record)) (Listing, error) {
	rng := snap.key(span.From).Until(span.To)
	rng.Kind = kind
	last, err := state.EachLatest(&state.Meter{Reader: snap.rows, Interrupt: ctx.Err}, rng, fn)
	return Listing{Index: max(last, 1), Age: k.age(local)}, err
}

func (k *Keys) age(local bool) time.Duration {
	if !local {
		return 0
	}
	return time.Duration(k.cfg.Region.Freshness().AgeNanos)
}

// owned returns a copy of a record that is only valid during a call.
func owned(r *record.Record) *record.Record {
	kept := *r
	kept.Value = append([]byte(nil), r.Value...)
	return &kept
}
