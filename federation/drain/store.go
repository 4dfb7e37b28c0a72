package drain

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// A report is stored with a copy of its drain, so that a list does not have to read it.
	reportPrefix, pastPrefix = "drain/report/", "drain/past/"
	maxReports               = 10
	maxReportBytes           = 256 << 10
)

func keyOf(name string) record.Key {
	k := registry.DrainKey
	k.Name = name
	return k
}

func clone[M proto.Message](all []M) []M {
	all = slices.Clone(all)
	for n, m := range all {
		all[n] = proto.CloneOf(m)
	}
	return all
}

func encode(m proto.Message) ([]byte, error) {
	value, err := proto.Marshal(m)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode a drain")
	}
	return value, nil
}

// load reads a record into m, and returns its revision, or 0 if it does not exist.
func (c *Controller) load(ctx context.Context, k record.Key, m proto.Message) (uint64, error) {
	rec, found, _, err := c.cfg.Region.Get(ctx, k, 0, record.LevelLocal)
	if err != nil || !found {
		return 0, err
	}
	if err := proto.Unmarshal(rec.Value, m); err != nil {
		return 0, fault.Wrap(fault.Internal, err, "cannot decode the record %s", k.Name)
	}
	return rec.ModifyRevision, nil
}

func (c *Controller) write(ctx context.Context, t *record.Txn) error {
	t.Shard, t.Writer = record.ShardSystem, record.Writer{Time: time.Now().UnixNano(), Actor: "system"}
	op := record.Op{Type: record.OpTxn, Txn: t}
	res, err := c.cfg.Region.Propose(ctx, op)
	if err == nil {
		err = res.Fault(&op)
	}
	if err != nil {
		return err
	}
	if !res.Txn.Succeeded {
		return fault.New(fault.Unavailable, "another node has changed the drains at the same time")
	}
	return c.cfg.Views.Wait(ctx, record.Positions{System: res.Revision})
}

func (c *Controller) storeState(ctx context.Context, all []*pb.Drain, revision uint64) error {
	value, err := encode(&pb.DrainState{Drains: all})
	if err != nil {
		return err
	}
	return c.write(ctx, &record.Txn{
		Compare: []record.Compare{{Key: registry.DrainKey, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}},
		Then:    []record.TxnOp{{Type: record.TxnPut, Key: registry.DrainKey, Value: value}},
	})
}

// past returns the drains that have a report, the newest first.
func (c *Controller) past(ctx context.Context) (all []*pb.Drain, _ error) {
	k := keyOf(pastPrefix)
	found, _, err := c.cfg.Region.Range(ctx, record.Range{Shard: k.Shard, Kind: k.Kind, Scope: k.Scope, From: k.Name, To: record.PrefixEnd(k.Name)}, 0, record.LevelLocal)
	for n := range found.Records {
		if d := (&pb.Drain{}); proto.Unmarshal(found.Records[n].Value, d) == nil {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, newestFirst)
	return all, err
}

// storeReport writes a report, and removes the oldest ones.
func (c *Controller) storeReport(ctx context.Context, r *pb.DrainReport) error {
	past, err := c.past(ctx)
	if err != nil {
		return err
	}
	id, t := r.GetDrain().GetId(), &record.Txn{}
	past = slices.DeleteFunc(past, func(d *pb.Drain) bool { return d.GetId() == id })
	for prefix, m := range map[string]proto.Message{pastPrefix: public(r.GetDrain()), reportPrefix: limited(r, maxReportBytes)} {
		value, err := encode(m)
		if err != nil {
			return err
		}
		t.Then = append(t.Then, record.TxnOp{Type: record.TxnPut, Key: keyOf(prefix + id), Value: value})
		for _, old := range past[min(len(past), maxReports-1):] {
			t.Then = append(t.Then, record.TxnOp{Type: record.TxnDelete, Key: keyOf(prefix + old.GetId())})
		}
	}
	return c.write(ctx, t)
}
