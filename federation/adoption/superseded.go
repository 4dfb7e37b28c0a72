package adoption

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// Bounds of one transaction, of one round of the duty, and of a list.
const (
	txnRecords   = 256
	txnBytes     = 256 << 10
	roundRecords = 8192
	roundTxns    = 32
	listRecords  = 1000
	listBytes    = 1 << 20
)

// leftovers returns transactions that set aside this region's records which no record of the new home has replaced.
// A policy that the adopter never received is listed too, but stays in force until it is discarded.
func (s *space) leftovers(r state.Reader, prefix string, w record.Writer) (ops []record.Op, err error) {
	row, _, err := state.ReadFederation(r)
	if err != nil {
		return nil, err
	}
	var keys []record.Key
	step := stepFrom(s.current(prefix), s.id(state.AliasSelf))
	channels, err := state.Channels(r)
	if err != nil {
		return nil, err
	}
	recovered, err := s.recovery(step, channels)
	var protection state.Protection
	handedOver := s.Home(prefix).State.Has(record.PlacementHandedOver) // then the new home has deleted them
	stays := func(head *record.Record) bool {
		if handedOver || !state.Retainable(head.Key.Kind) || adoptedOwn(head, step, channels, s.FederatedNamespace, row.Incarnation) ||
			recovered.wasAdopted(head.Key, head.ModifyRevision) {
			return false
		}
		rec, _, getErr := state.Get(r, head.Key, 0)
		needed, err := protection.Needs(r, head.Key, rec.Value)
		return needed || getErr != nil || err != nil // fail closed
	}
	if failed := s.each(r, prefix, func(rec *record.Record) {
		listed := rec.Origin != record.Origin{} || len(keys) == roundRecords
		if !listed && err == nil && stays(rec) {
			_, listed, err = state.Get(r, record.SupersededKey(rec.Key, rec.ModifyRevision), 0)
		}
		if !listed {
			keys = append(keys, rec.Key)
		}
	}); failed != nil || err != nil {
		return nil, errors.Join(failed, err)
	}
	for len(keys) > 0 && len(ops) < roundTxns {
		txn := &record.Txn{Shard: record.ShardData, Writer: w}
		for n, size := 0, 0; len(keys) > 0 && n < txnRecords && size < txnBytes; n, keys = n+1, keys[1:] {
			rec, _, err := state.Get(r, keys[0], 0)
			if err != nil {
				return nil, err
			}
			size += len(rec.Value) + 2*len(rec.Key.Name)
			// If the new home's record arrives first, the delete is refused, and the whole transaction with it.
			if !stays(&rec) {
				txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: rec.Key})
			}
			if handedOver {
				continue
			}
			txn.Then = append(txn.Then, record.TxnOp{
				Type: record.TxnPut, Key: record.SupersededKey(rec.Key, rec.ModifyRevision), Value: rec.Value, Attributes: record.Attributes{Format: rec.Attributes.Format},
			})
		}
		ops = append(ops, record.Op{Type: record.OpTxn, Txn: txn})
	}
	return ops, nil
}

// adoptedOwn reports whether the adopter is known to have received a record of this region.
func adoptedOwn(rec *record.Record, step *pb.AdoptionStep, channels []record.Channel, ns *record.FederatedNamespace, incarnation uint64) bool {
	key := &record.FeedKey{Tenant: ns.Tenant, Namespace: ns.Namespace, Kind: rec.Key.Kind, Name: rec.Key.Name}
	return slices.ContainsFunc(channels, func(c record.Channel) bool {
		at := step.GetAdopted()[c.ID]
		// After a restore, revisions up to the adopted one are used again.
		sameHistory := at.GetIncarnation() == incarnation || rec.Attributes.Writer.Time < step.GetTime()
		return c.Class == key.Kind.Row().Class && c.Selector.Picks(key) && sameHistory && rec.ModifyRevision <= at.GetRevision()
	})
}

// Superseded is a record that a former home set aside, under its original key, and the record that has the name now, if any.
type Superseded struct {
	Region  string
	Kept    record.Record
	Current *record.Record
}

// Superseded returns the records with a prefix that this region and others have set aside, from the one after the first skip,
// and the number of all. It can include the deletions that a takeover has undone. In those, Kept.Deleted is set.
func (a *Adopter) Superseded(in Space, prefix string, skip uint64, deletions bool) (all []Superseded, total uint64, err error) {
	// A former home lists the changes that this region has already set aside for it.
	type change struct {
		region  string
		key     record.Key
		deleted bool
		value   [sha256.Size]byte
	}
	size, seen := 0, map[change]bool{}
	add := func(_ record.Key, one *Superseded) {
		if one == nil || one.Kept.Deleted && !deletions {
			return
		}
		c := change{one.Region, one.Kept.Key, one.Kept.Deleted, sha256.Sum256(one.Kept.Value)}
		if seen[c] {
			return
		}
		seen[c] = true
		if total++; total > skip && len(all) < listRecords && size < listBytes {
			if all, size = append(all, *one), size+len(one.Kept.Value); one.Current != nil {
				size += len(one.Current.Value)
			}
		}
	}
	err = a.read(in, func(r state.Reader, s *space) error {
		err := a.eachDropped(r, in, prefix, add)
		for alias := state.AliasSelf; err == nil && int(alias) <= len(s.regions); alias++ {
			err = state.EachHead(r, in.records(record.KindSuperseded, alias, prefix), func(head *record.Record) error {
				one, err := superseded(r, head.Key, s.id(alias))
				if one != nil {
					one.Region = a.name(s, alias)
				}
				add(head.Key, one)
				return err
			})
		}
		return err
	})
	return all, total, err
}

// superseded returns nil for a version that is the last one which this region imported from its home, and for a kind that it does not know.
func superseded(r state.Reader, k record.Key, home [16]byte) (*Superseded, error) {
	if original, _, ok := deletionOf(k); ok {
		return undone(r, original, "")
	}
	kept, _, err := state.Get(r, k, 0)
	original, ok := record.SupersededOf(k)
	if err != nil || !ok || !slices.Contains(record.PlacedKinds(), original.Kind) {
		return nil, err
	}
	kept.Key = original
	versions, err := state.History(r, original, record.ConfigVersions)
	last := slices.IndexFunc(versions, func(v record.Record) bool { return v.Origin.Home == home })
	if err != nil || last >= 0 && normalize.SameValue(original.Kind, versions[last].Value, kept.Value) {
		return nil, err
	}
	one := &Superseded{Kept: kept}
	if len(versions) > 0 && !versions[0].Deleted {
		one.Current = new(versions[0])
	}
	return one, nil
}

// Discard deletes the records with a prefix that this region has set aside.
func (a *Adopter) Discard(ctx context.Context, in Space, prefix string, w record.Writer) (n uint64, err error) {
	if n, err = a.discard(ctx, in.records(record.KindSuperseded, record.ScopeRegion, prefix), w); err != nil {
		return n, err
	}
	dropped, err := a.discard(ctx, in.records(record.KindDropped, record.ScopeRegion, prefix), w)
	return n + dropped, err
}

func (a *Adopter) discard(ctx context.Context, rng record.Range, w record.Writer) (n uint64, err error) {
	rng.Limit, rng.KeysOnly = txnRecords, true
	for {
		txn, listed, more := &record.Txn{Shard: record.ShardData, Writer: w}, uint64(0), false
		if err := a.cfg.Here.Read(func(r state.Reader) error {
			found, err := state.ReadRange(r, rng, 0)
			for i := range found.Records {
				rng.From, more = found.Records[i].Key.Name+"\x00", true
				if _, isData := dataPartOf(found.Records[i].Key); isData { // the client may not have listed it
					continue
				}
				txn.Then, listed = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: found.Records[i].Key}), listed+1
				if err == nil {
					err = endLeftover(r, txn, found.Records[i].Key)
				}
			}
			return err
		}); err != nil || !more {
			return n, err
		}
		if listed == 0 {
			continue
		}
		if _, err := a.cfg.Here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn}); err != nil {
			return n, err
		}
		n += listed
	}
}

// endLeftover adds the deletion of the policy that has stayed in force for a superseded record, if any.
func endLeftover(r state.Reader, txn *record.Txn, superseded record.Key) error {
	original, ok := record.SupersededOf(superseded)
	if !ok {
		return nil
	}
	rec, found, err := state.Get(r, original, 0)
	if err != nil || !found || rec.Origin != (record.Origin{}) || record.SupersededKey(original, rec.ModifyRevision) != superseded {
		return err
	}
	ns, found, err := state.ReadFederated(r, original.Tenant, original.Namespace)
	if found && ns.Home(original.Name).From == state.AliasSelf {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: original})
	}
	return err
}
