package keyspace

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/region/record"
	"supercluster/registry/access"
)

// KeptEvents is the number of user events that a namespace keeps.
const KeptEvents = 256

// The record of a user event is named ID/NAME. Its revision gives its order.

func (s Space) eventRequest(verb access.Verb, name string) access.Request {
	return access.Request{Verb: verb, Kind: record.KindEvent, Tenant: s.name.Tenant, Namespace: s.name.Namespace, Name: name, Match: access.MatchName}
}

// Fire stores a user event, and deletes the oldest ones. id must be unique, and must not contain a slash.
func (s Space) Fire(ctx context.Context, id, name string, value []byte) error {
	if err := s.caller.Decide(s.eventRequest(access.VerbCreate, name)); err != nil {
		return err
	}
	snap, err := s.open(ctx, true)
	if err != nil {
		return err
	}
	stored, _, err := s.keys.events(ctx, snap, true)
	if snap.release(); err != nil {
		return err
	}
	key := snap.key(id + "/" + name)
	key.Kind = record.KindEvent
	txn := &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}}}
	// Concurrent events can exceed the limit. Readers skip the surplus, and the next event deletes it.
	for i := 0; i <= len(stored)-KeptEvents && len(txn.Then) < record.MaxOps; i++ {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: stored[i].Key})
	}
	_, err = s.propose(ctx, snap.place, record.Op{Type: record.OpTxn, Txn: txn}, nil)
	return err
}

// Events returns the last user events that the caller may list, oldest first.
func (s Space) Events(ctx context.Context, local bool) ([]*record.Record, Listing, error) {
	if err := s.allowSome(access.VerbList, record.KindEvent); err != nil {
		return nil, Listing{}, err
	}
	snap, err := s.open(ctx, local)
	if err != nil {
		return nil, Listing{}, err
	}
	defer snap.release()
	events, l, err := s.keys.events(ctx, snap, local)
	p := s.caller.Current()
	events = slices.DeleteFunc(events[max(len(events)-KeptEvents, 0):], func(r *record.Record) bool {
		_, name, _ := strings.Cut(r.Key.Name, "/")
		hidden := !p.Allows(s.eventRequest(access.VerbList, name))
		l.Filtered = l.Filtered || hidden
		return hidden
	})
	return events, l, err
}

func (k *Keys) events(ctx context.Context, snap *snapshot, local bool) (events []*record.Record, l Listing, err error) {
	l, err = k.latest(ctx, snap, record.KindEvent, Span{}, local, func(r *record.Record) { events = append(events, owned(r)) })
	slices.SortFunc(events, func(a, b *record.Record) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	return events, l, err
}
