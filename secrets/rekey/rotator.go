package rekey

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/secrets/keyring"
	"supercluster/secrets/store"
)

// Rotator takes the steps of key rotations.
type Rotator struct {
	// BeforeFinish, if set, can keep a rotation of the master key unfinished by returning an error.
	BeforeFinish func(context.Context) error

	region store.Region
	views  store.Views
	ring   *keyring.Ring

	// stepTime is the time after which a step starts no further batch.
	stepTime time.Duration
	// batchRecords and batchBytes limit a transaction, which always has at least one record.
	batchRecords, batchBytes int
	now                      func() time.Time
}

// New returns a Rotator.
func New(region store.Region, views store.Views, ring *keyring.Ring) *Rotator {
	return &Rotator{region: region, views: views, ring: ring, stepTime: 500 * time.Millisecond, batchRecords: 512, batchBytes: 512 << 10, now: time.Now}
}

// Step serves one Rekey call. A call without a target only starts the rotation or finds the
// unfinished one, so that it can be repeated if its response is lost.
func (r *Rotator) Step(ctx context.Context, req *pb.RekeyRequest, writer record.Writer) (*pb.RekeyResponse, error) {
	if req.GetTarget() == 0 && len(req.GetCursor()) > 0 {
		return nil, fault.Field("cursor", "requires target")
	}
	v, err := r.currentView(ctx)
	if err != nil {
		return nil, err
	}
	if req.GetMaster() {
		return r.stepMaster(ctx, v, req.GetTarget(), writer)
	}
	return r.stepTenant(ctx, v, req, writer)
}

// currentView returns a view with every write that was acknowledged before the call.
func (r *Rotator) currentView(ctx context.Context) (*registry.View, error) {
	at, err := r.region.Linearize(ctx)
	if err == nil {
		err = r.views.Wait(ctx, at)
	}
	return r.views.View(), err
}

// TenantUID returns the UID by which the ring knows a tenant.
func (r *Rotator) TenantUID(ctx context.Context, name string) (string, error) {
	v, err := r.currentView(ctx)
	if err != nil {
		return "", err
	}
	return tenantUID(v, name)
}

func tenantUID(v *registry.View, name string) (string, error) {
	tenant, ok := v.Tenant(name)
	if !ok {
		return "", fault.New(fault.NotFound, "there is no tenant %q", name)
	}
	return tenant.GetUid(), nil
}

// finished reports whether the rotation to a target has ended.
func finished(key *pb.KeyStatus, target uint64) (bool, error) {
	if target > key.GetVersion() {
		return false, fault.Field("target", "is %d, but the key is at version %d", target, key.GetVersion()).WithHint("omit it to start a rotation")
	}
	return target < key.GetVersion() || !key.GetRekeying(), nil
}

// replace writes records with their new values, unless one of them has changed.
func (r *Rotator) replace(ctx context.Context, records []record.Record, writer record.Writer) (applied bool, err error) {
	txn := &record.Txn{Shard: records[0].Key.Shard, Writer: writer}
	for _, rec := range records {
		txn.Compare = append(txn.Compare, record.Compare{Key: rec.Key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: rec.ModifyRevision})
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: rec.Key, Value: rec.Value, Attributes: record.Attributes{Flags: rec.Attributes.Flags}})
	}
	op := record.Op{Type: record.OpTxn, Tenant: records[0].Key.Tenant, Txn: txn}
	if x := transferOf(r.views.View(), records); x != nil {
		op.Type, op.Transfer = record.OpTransfer, x
	}
	res, err := r.region.Propose(ctx, op)
	if err == nil {
		err = res.Fault(&op)
	}
	if fault.Is(err, fault.OutcomeUnknown) {
		return false, fault.Wrap(fault.Unavailable, err, "the region did not confirm a step of the rotation").WithHint("repeat the call")
	}
	return err == nil && res.Txn.Succeeded, err
}

// transferOf returns what lets a transaction replace the records of a held namespace, or nil if theirs is not held.
func transferOf(v *registry.View, records []record.Record) *record.Transfer {
	o := state.OwnerOf(records[0].Key, records[0].Value)
	x := &record.Transfer{Tenant: o.Tenant, Namespace: o.Namespace, Epoch: v.HoldAt(record.Key{Tenant: o.Tenant, Namespace: o.Namespace})}
	if x.Epoch == 0 {
		return nil
	}
	for _, rec := range records {
		x.Lineages = append(x.Lineages, record.Lineage{CreateRevision: rec.CreateRevision, Version: rec.Version})
	}
	return x
}

// values returns the range of all secret values in a namespace.
func values(v *registry.View, tenant, namespace string) (record.Range, error) {
	k, err := registry.ResourceKey(v, registry.RefTo(record.KindSecret, tenant, namespace, "any"))
	return record.Range{Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: record.KindSecretValue, Scope: k.Scope}, err
}

// countValues returns the number of stored versions of a tenant's secrets.
func (r *Rotator) countValues(ctx context.Context, v *registry.View, tenant string) (total uint64, err error) {
	for namespace := range v.Namespaces(tenant) {
		rng, err := values(v, tenant, namespace.GetName())
		if err != nil {
			return 0, err
		}
		rng.CountOnly = true
		found, _, err := r.region.Range(ctx, rng, 0, record.LevelLocal)
		if err != nil {
			return 0, err
		}
		total += found.Count
	}
	return total, nil
}
