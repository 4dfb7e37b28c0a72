package adoption

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// This region can hold the last copy of a record: one that an adopter never received, or that its
// home has lost. Such a copy is kept as a record of the kind "dropped", which is listed with the
// superseded records. It is never exported, because its home decides who may have it.

// propose proposes an operation. If that follows an adoption, the copies that the adopter lacked are
// set aside first.
func (a *Adopter) propose(ctx context.Context, op record.Op) error {
	if p, self := op.Place, a.cfg.Here.Identity.RegionID; p != nil && p.Home != self && p.From != self {
		var puts []record.TxnOp
		if err := a.read(Space{p.Tenant, p.Namespace}, func(r state.Reader, s *space) (err error) {
			puts, err = s.notAdopted(r, p)
			return err
		}); err != nil {
			return err
		}
		if err := a.write(ctx, puts, p.Writer); err != nil {
			return err
		}
	}
	_, err := a.cfg.Here.Propose(ctx, op)
	return err
}

// write commits changes in transactions of bounded size.
func (a *Adopter) write(ctx context.Context, ops []record.TxnOp, w record.Writer) error {
	for _, op := range transactions(ops, w) {
		if _, err := a.cfg.Here.Propose(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

func transactions(ops []record.TxnOp, w record.Writer) (all []record.Op) {
	for len(ops) > 0 {
		n := 0
		for size := 0; n < min(len(ops), txnRecords) && size < txnBytes; n++ {
			size += len(ops[n].Value) + len(ops[n].Key.Name)
		}
		all, ops = append(all, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData, Then: ops[:n], Writer: w}}), ops[n:]
	}
	return all
}

// notAdopted returns puts for the records of the former home that the adopter may not have had.
func (s *space) notAdopted(r state.Reader, p *record.Place) (puts []record.TxnOp, err error) {
	adoption, from := &pb.StoredAdoption{}, s.Home(p.Prefix).Home
	if s.id(from) != p.From || proto.Unmarshal(p.Value, adoption) != nil {
		return nil, nil
	}
	if step := stepFrom(adoption, p.From); step.GetKind() == pb.AdoptionStep_KIND_MOVE && step.GetTime() > s.current(p.Prefix).GetTime() {
		return nil, nil
	}
	return s.changedAfter(from, p.Prefix, stepFrom(adoption, p.From))
}

// changedAfter returns puts for the records that a former home wrote after the position that was adopted.
func (s *space) changedAfter(from uint32, prefix string, step *pb.AdoptionStep) (puts []record.TxnOp, err error) {
	remote, linked, err := state.LinkedTenant(s.rows, from, s.Space.Tenant)
	if err != nil || !linked {
		return nil, err
	}
	governing := s.Home(prefix).Prefix
	seen, adopted := map[record.Key]bool{}, step.GetAdopted()
	err = state.EachFeedState(s.rows, from, func(channel uint32, f *record.FeedState) error {
		later := func(revision uint64) bool { return isLater(f, revision, adopted[channel]) }
		if !later(f.Revision) {
			return nil
		}
		return eachImported(s.rows, from, channel, &record.FeedKey{Tenant: remote, Namespace: s.FederatedNamespace.Namespace}, func(k *record.FeedKey, e *record.FeedEntry) {
			d := record.Dropped{
				Record: record.Key{Shard: record.ShardData, Tenant: s.Space.Tenant, Namespace: s.Space.Namespace, Kind: k.Kind, Name: k.Name},
				Alias:  from, Incarnation: f.Position.Incarnation, Revision: e.Revision,
			}
			if later(e.Revision) && strings.HasPrefix(k.Name, prefix) && s.Home(k.Name).Prefix == governing && !seen[d.Key()] {
				seen[d.Key()] = true
				puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: d.Key(), Value: e.Value, Attributes: record.Attributes{Format: e.Attributes.Format}})
			}
		})
	})
	return puts, err
}

// eachImported visits the placed records of one namespace in an imported channel.
func eachImported(r state.Reader, alias, channel uint32, in *record.FeedKey, visit func(*record.FeedKey, *record.FeedEntry)) (err error) {
	for from := record.AppendFeedKey(nil, in); from != nil && err == nil; {
		var items []record.FeedItem
		items, from, err = state.FeedContent(r, alias, channel, from, listBytes)
		for _, item := range items {
			k, keyErr := record.DecodeFeedKey(item.Key)
			if keyErr == nil && (k.Tenant != in.Tenant || k.Namespace != in.Namespace) {
				return err
			}
			if e, entryErr := record.DecodeFeedEntry(item.Entry); keyErr == nil && entryErr == nil && !k.Regional {
				visit(&k, &e)
			}
		}
	}
	return err
}

// eachDropped visits the dropped copies with a prefix. lost is nil for a copy that has turned out
// not to be the last one.
func (a *Adopter) eachDropped(r state.Reader, in Space, prefix string, visit func(key record.Key, lost *Superseded)) error {
	var regions []record.Region
	return state.EachHead(r, in.records(record.KindDropped, record.ScopeRegion, prefix), func(head *record.Record) (err error) {
		if regions == nil {
			regions, err = state.Regions(r)
		}
		if _, ok := dataPartOf(head.Key); ok {
			return err
		}
		if original, by, ok := deletionOf(head.Key); ok && by > 0 && int(by) <= len(regions) {
			lost, err := undone(r, original, a.cfg.Peers.Name(regions[by-1].ID))
			if err == nil {
				visit(head.Key, lost)
			}
			return err
		}
		d, ok := record.DroppedOf(head.Key)
		if err != nil || !ok || d.Alias == 0 || int(d.Alias) > len(regions) || !slices.Contains(record.PlacedKinds(), d.Record.Kind) {
			return err
		}
		lost, err := a.lost(r, &d, regions[d.Alias-1].ID)
		if err == nil {
			visit(head.Key, lost)
		}
		return err
	})
}

// lost returns nil if the home has recovered a dropped version, or a later record has its value.
func (a *Adopter) lost(r state.Reader, d *record.Dropped, home [16]byte) (*Superseded, error) {
	if p := a.cfg.Peers.Find(home); p != nil && d.Channel != 0 && slices.ContainsFunc(p.Doc.GetRecovered(), func(e *pb.RecoveredIncarnation) bool {
		return e.GetIncarnation() == d.Incarnation && d.Revision <= max(e.GetRevision(), e.GetChannels()[d.Channel])
	}) {
		return nil, nil
	}
	kept, _, err := state.Get(r, d.Key(), 0)
	if err != nil {
		return nil, err
	}
	current, found, err := state.Get(r, d.Record, 0)
	if err != nil || found && current.ModifyRevision > kept.CreateRevision && normalize.SameValue(d.Record.Kind, current.Value, kept.Value) {
		return nil, err
	}
	kept.Key = d.Record
	one := &Superseded{Region: a.cfg.Peers.Name(home), Kept: kept}
	if found {
		one.Current = &current
	}
	return one, nil
}

// prune deletes the dropped copies that are not the last ones and the votes that have ended, and adds the
// copies that arrived late. It runs at most once per second, and for a twentieth of the time.
func (a *Adopter) prune(ctx context.Context) error {
	began := time.Now()
	if began.Before(a.nextPrune) {
		return nil
	}
	var deletes []record.TxnOp
	var late []record.Op
	var votes []record.TxnOp
	err := a.cfg.Here.Read(func(r state.Reader) (err error) {
		if votes, err = a.endedSecretVotes(r); err != nil {
			return err
		}
		return state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
			some, err := a.lateChanges(r, Space{tenant, namespace}, ns)
			if late = append(late, some...); err != nil {
				return err
			}
			return a.eachDropped(r, Space{tenant, namespace}, "", func(key record.Key, lost *Superseded) {
				if lost == nil {
					deletes = append(deletes, record.TxnOp{Type: record.TxnDelete, Key: key})
				}
			})
		})
	})
	if a.nextPrune = began.Add(max(time.Second, 20*time.Since(began))); err != nil {
		return err
	}
	w := record.Writer{Time: a.cfg.Here.Now().UnixNano(), Actor: "federation", Message: "the lost region has returned"}
	for _, vote := range votes {
		late = append(late, record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: w, Then: []record.TxnOp{vote}}})
	}
	for _, op := range late {
		if _, err := a.cfg.Here.Propose(ctx, op); err != nil {
			return err
		}
	}
	return a.write(ctx, deletes, record.Writer{Actor: "federation", Message: "the home has the record"})
}
