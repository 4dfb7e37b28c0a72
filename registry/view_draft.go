package registry

import (
	"math"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/consulname"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// Draft is a view plus writes that are not committed. Each write is validated against the view and
// the writes before it. A Draft is not safe for concurrent use; the view that it starts from does
// not change.
type Draft struct {
	// step stays open across writes, so a write does not copy what the one before it copied.
	step   *step
	base   *View
	write  Write
	atOnce bool
	// together are the items of the current transaction.
	together []Item
	// lastID is the id of the last tenant or namespace that the draft created. The store counts
	// up from 1, and drafts count down.
	lastID uint32
	// nodeLists has an instance of consulname.NodeService for each namespace in which the draft writes one.
	nodeLists map[NamespaceKey]*pb.Instance
}

// NewDraft starts a draft. With atOnce, policies are written without the rollouts they ask for.
func NewDraft(v *View, atOnce bool, w Write) *Draft {
	return &Draft{step: begin(v), base: v, write: w, atOnce: atOnce, lastID: math.MaxUint32, nodeLists: map[NamespaceKey]*pb.Instance{}}
}

// View returns the view with all writes so far. Its position is that of the original view.
func (d *Draft) View() *View {
	v, _ := d.step.finish()
	d.step = begin(v)
	return v
}

// Release prepares the writes of one transaction: it frees the targets and credentials that the
// items give up, so that other items can take them whatever their order.
func (d *Draft) Release(items []Item) {
	d.together = items
	for _, x := range items {
		if !d.releases(x) {
			continue
		}
		if key, err := ResourceKey(d.step.next, x.Ref); err == nil {
			d.step.remove(key, 0)
			d.step.remove(rolloutKey(key), 0)
		}
		if x.Kind == record.KindService {
			d.View() // a step shows its services only when it ends
		}
	}
}

func (d *Draft) releases(x Item) bool {
	switch m := x.Message.(type) {
	case *pb.Service: // its TCP ports would keep intentions from having HTTP rules
		s, ok := d.step.next.Service(x.Service(x.Name))
		return ok && tcpField(s.Definition) != "" && tcpField(m) == ""
	case *pb.Intention:
		old, ok := findPolicy[*IntentionView](d.step.next, x.Kind, x.Tenant, x.Namespace, x.Name)
		return ok && old.Message.GetDestination() != m.GetDestination()
	}
	p, ok := x.Message.(TrafficPolicy)
	if !ok {
		return x.Kind == record.KindConsumer
	}
	if p.GetRollout() != nil && !d.atOnce {
		return false // the stable version stays
	}
	stable, exists := findPolicy[*PolicyView](d.step.next, x.Kind, x.Tenant, x.Namespace, x.Name)
	return exists && stable.Target != x.targetOf(p.GetTarget())
}

// Put validates an item and adds it to the draft. It returns the operation that writes the item,
// and the message as it will be stored, or nil where the store decides a part of it.
func (d *Draft) Put(x Item) (op record.Op, stored proto.Message, err error) {
	if in, ok := x.Message.(*pb.Instance); ok {
		op, stored, err = d.register(in)
		if _, mark := CutSetMark(d.write.Writer.Message); err == nil && mark.Region != "" && x.StoresSetMark() {
			op.Txn.Then[0].Attributes.LockIndex = mark.digest()
		}
	} else {
		c := Condition{AtOnce: d.atOnce, firstRoute: !d.atOnce && d.step.next.getsFirstRoute(x, d.together), committed: d.base}
		op, stored, err = PutResourceOp(d.step.next, x.Resource(), c, d.write)
		if err == nil {
			err = KeepProtections(d.base, x, op.Txn)
		}
	}
	switch {
	case err != nil:
		return op, nil, err
	case op.Type == record.OpCreateTenant:
		d.AddNamespace(NamespaceOf(x.Name, ""))
	case op.Type == record.OpCreateNamespace:
		d.AddNamespace(NamespaceOf(x.Tenant, x.Name))
	case x.Transactional() || rbac.Holds(record.Key{Kind: x.Kind}):
		d.show(op.Txn)
	}
	return op, stored, nil
}

// register is RegisterOp, and also keeps the writes of the draft from mixing catalog nodes with ordinary instances.
// RegisterOp does not see them, because a step shows its services only when it ends.
func (d *Draft) register(in *pb.Instance) (record.Op, *pb.Instance, error) {
	op, stored, err := RegisterOp(d.step.next, in, d.write)
	if err != nil || stored.GetService() != consulname.NodeService {
		return op, stored, err
	}
	ns := NamespaceOf(stored.GetTenant(), stored.GetNamespace())
	if d.nodeLists[ns] == nil {
		d.nodeLists[ns] = stored
	}
	return op, stored, checkSameService(stored, d.nodeLists[ns])
}

// show adds the changes of a transaction. It skips ranges, which only remove health checks.
func (d *Draft) show(t *record.Txn) {
	revision := d.step.next.at.Of(t.Shard) + 1
	for _, o := range t.Then {
		switch {
		case o.Type == record.TxnPut:
			d.step.put(&record.Record{
				Key: o.Key, Value: o.Value, Attributes: o.Attributes,
				CreateRevision: revision, ModifyRevision: revision, Version: 1,
			})
		case o.Type == record.TxnDelete:
			d.step.remove(o.Key, revision)
		}
	}
}

// AddNamespace adds a namespace and its tenant unless they exist.
func (d *Draft) AddNamespace(k NamespaceKey) {
	add := func(kind record.Kind, tenant uint32, name string) {
		d.lastID--
		d.step.put(&record.Record{
			Key:        record.Key{Shard: record.ShardSystem, Tenant: tenant, Kind: kind, Name: name},
			Attributes: record.Attributes{Flags: uint64(d.lastID)},
		})
	}
	if _, ok := d.step.next.Tenant(k.Tenant); !ok {
		add(record.KindTenant, 0, k.Tenant)
	}
	if _, ok := d.step.next.contents(k.Tenant, k.Namespace); !ok {
		tenant, _ := d.step.next.Tenant(k.Tenant)
		add(record.KindNamespace, tenant.GetId(), k.Namespace)
	}
}

// PutItemsOp writes items in one transaction. It also returns the indexes of the policies that the
// transaction leaves to a rollout.
func PutItemsOp(v *View, items []Item, atOnce bool, w Write) (all record.Op, rolling []uint32, err error) {
	if err := fitTransaction(items); err != nil {
		return all, nil, err
	}
	d := NewDraft(v, atOnce, w)
	d.Release(items)
	for n, i := range writeOrder(items) {
		op, _, err := d.Put(items[i])
		if err != nil {
			return all, nil, InDocument(i, err)
		}
		if RollsOut(op) {
			rolling = append(rolling, uint32(i))
		}
		if n == 0 {
			all = op
			continue
		}
		all.Txn.Compare = append(all.Txn.Compare, op.Txn.Compare...)
		all.Txn.Then = append(all.Txn.Then, op.Txn.Then...)
		all.Txn.Else = append(all.Txn.Else, op.Txn.Else...)
		all.Txn.Needs = max(all.Txn.Needs, op.Txn.Needs)
	}
	return all, rolling, nil
}

func fitTransaction(items []Item) error {
	var used txnSize
	for i, x := range items {
		if !x.Transactional() {
			return fault.Field(valid.Indexed("documents", i), "a %s cannot be part of a transaction", x.Kind.Name()).
				WithHint("write it first with PutResource")
		}
		if used = used.with(x); !used.fits() {
			return fault.New(fault.TooLarge, "only the first %d of %d documents fit in one transaction", i, len(items)).
				WithHint("use CheckResources to split them into transactions")
		}
	}
	return nil
}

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
