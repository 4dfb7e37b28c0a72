package registry

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// With gives the view as it would be after some records were written, and what differs. Nothing is written.
func (v *View) With(records []*pb.Resource) (*View, Changes, error) {
	next, all := v, Changes{}
	for _, in := range records {
		op, _, err := PutResourceOp(next, in, Condition{AtOnce: true}, Write{})
		if err != nil {
			return nil, all, err
		}
		if op.Txn == nil || len(op.Txn.Then) == 0 {
			continue
		}
		var events []record.Event
		shard := op.Txn.Then[0].Key.Shard
		at := record.Position{Shard: shard, Revision: next.at.Of(shard) + 1}
		for _, o := range op.Txn.Then {
			if o.Type == record.TxnPut {
				r := record.Record{Key: o.Key, Value: o.Value, Attributes: o.Attributes}
				r.CreateRevision, r.ModifyRevision, r.Version = at.Revision, at.Revision, 1
				events = append(events, record.Event{Type: record.EventPut, Record: r})
			}
		}
		var c Changes
		next, c = next.Next([]record.Commit{{Position: at, Events: events}})
		all.Merge(c)
	}
	return next, all, nil
}
