package registry

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/consulname"
	"supercluster/registry/valid"
)

// DefaultWeight is the weight of an instance that names none.
const DefaultWeight = 100

// MaxOutput is the maximum length of the stored output of a check, in bytes.
const MaxOutput = 4096

const (
	maxWeight = 65535
	maxPorts  = 32 // named ports of an instance or a service
)

// Bounds of how long an instance is critical before it is removed.
const (
	minDeregisterAfter = 10 * time.Second
	maxDeregisterAfter = 30 * 24 * time.Hour
)

// RegisterOp registers an instance and its checks in one transaction; checks that it no longer has go with their
// status. The status of a check is kept while it asks the same (see SameQuestion): no answer of another address speaks
// for this one. When one is not kept the operation holds only while the instance is as the view shows it; on Conflict,
// wait for a newer view and try again. The instance it answers has defaults and the server's fields filled in. It
// writes records of this region only. It does not end maintenance.
func RegisterOp(v *View, in *pb.Instance, w Write) (record.Op, *pb.Instance, error) {
	return registerOp(v, in, w, (*registration).replace)
}

// registerOp validates a registration, and has build add its operations and their comparisons to the transaction.
func registerOp(v *View, in *pb.Instance, w Write, build func(*registration, *record.Txn) error) (record.Op, *pb.Instance, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	r, err := v.prepareRegistration(in, nil, w)
	if err != nil {
		return record.Op{}, nil, err
	}
	if err := v.checkIDOnNode(r, nil); err != nil {
		return record.Op{}, nil, err
	}
	op := w.txn(r.ids.tenant, record.ShardData, nil, nil, nil)
	presumed, err := r.presumePassing(in, w)
	if err != nil {
		return record.Op{}, nil, err
	}
	if err := build(r, op.Txn); err != nil {
		return record.Op{}, nil, err
	}
	op.Txn.Then = append(op.Txn.Then, presumed...)
	if err := v.guardService(r, op.Txn); err != nil {
		return record.Op{}, nil, err
	}
	if w.TenantBound {
		if err := restrictChecks(r.now, op.Txn); err != nil {
			return record.Op{}, nil, err
		}
	}
	r.now.Region = v.region
	return op, r.now, nil
}

// registration is an instance that is valid in a view.
type registration struct {
	key InstanceKey
	ids namespaceIDs
	// was is nil for a new instance.
	was *InstanceView
	now *pb.Instance
	// anew holds the checks that lose their status.
	anew map[string]bool
}

// prepareRegistration validates an instance. origin is nil unless a discovery provider writes it.
func (v *View) prepareRegistration(in *pb.Instance, origin *pb.InstanceOrigin, w Write) (*registration, error) {
	if in == nil {
		return nil, fault.Field("instance", "is missing")
	}
	k, ids, err := v.resolve("instance", in.GetTenant(), in.GetNamespace())
	if err != nil {
		return nil, err
	}
	now, err := normalInstanceFrom(origin, in, k)
	if err = cmp.Or(checkSocketProbes(in, w), err); err != nil {
		return nil, err
	}
	key := k.Service(now.GetService()).Instance(now.GetId())
	was, _ := v.Instance(key)
	if origin == nil {
		now.Origin = was.keptOrigin(in)
	}
	if err := cmp.Or(checkSidecarPort(v, key.Service, was, now), checkProxyless(v, key.Service, was, now)); err != nil {
		return nil, err
	}
	if _, on := was.Maintenance(); on && hasCheck(now.GetChecks(), consulname.MaintenanceCheck) {
		return nil, errMaintenanceID()
	}
	return &registration{key: key, ids: ids, was: was, now: now, anew: was.asksAnew(now)}, nil
}

func hasCheck(checks []*pb.Check, id string) bool {
	return slices.ContainsFunc(checks, func(c *pb.Check) bool { return c.GetId() == id })
}

// asksAnew gives the ids of the checks that the instance has already and that ask something else once it is
// registered as in.
func (i *InstanceView) asksAnew(in *pb.Instance) map[string]bool {
	if i == nil {
		return nil
	}
	anew := map[string]bool{}
	for _, old := range i.Checks {
		for _, next := range in.GetChecks() {
			if next.GetId() == old.GetId() && !SameQuestion(i.Instance, in, old, next) {
				anew[next.GetId()] = true
			}
		}
	}
	return anew
}

// maintenanceRevision returns the revision of the maintenance check, or 0. ordinary reports whether a check of the
// instance has that ID instead, which rules out maintenance.
func (r *registration) maintenanceRevision() (revision uint64, ordinary bool) {
	if r.was == nil {
		return 0, false
	}
	meta, exists := r.was.CheckMeta(consulname.MaintenanceCheck)
	_, on := r.was.Maintenance()
	return meta.ModifyRevision, exists && !on
}

// puts returns the puts of the instance and its checks, in that order.
func (r *registration) puts() ([]record.TxnOp, error) {
	checks := r.now.GetChecks()
	value, err := encodeInstance(r.now)
	if err != nil {
		return nil, err
	}
	ops := append(make([]record.TxnOp, 0, 1+len(checks)), put(r.ids.instance(r.key), value))
	for _, c := range checks {
		value, err := encode(c)
		if err != nil {
			return nil, err
		}
		ops = append(ops, put(r.ids.check(record.KindCheck, r.key, c.GetId()), value))
	}
	return ops, nil
}

// registrationOps is the number of operations that replacingOps returns for a number of checks, outside maintenance.
func registrationOps(checks int) int { return 3 + 3*checks }

// replace builds the transaction of RegisterOp.
func (r *registration) replace(t *record.Txn) (err error) {
	if len(r.anew) > 0 {
		t.Compare, t.Else = expecting(r.ids.instance(r.key), r.was.ModifyRevision)
	}
	// The operations keep maintenance only if the view shows it.
	mark := r.ids.check(record.KindCheck, r.key, consulname.MaintenanceCheck)
	if revision, ordinary := r.maintenanceRevision(); !ordinary {
		t.Compare, t.Else = append(t.Compare, unchanged(mark, revision)), append(t.Else, peek(mark))
	}
	t.Then, err = r.replacingOps()
	return err
}

// replacingOps returns the puts, and deletes of the ranges between the checks and statuses that stay. So a check
// that this node has not seen yet goes too.
func (r *registration) replacingOps() ([]record.TxnOp, error) {
	ops, err := r.puts()
	if err != nil {
		return nil, err
	}
	ops = slices.Grow(ops, registrationOps(len(r.now.GetChecks()))-len(ops))
	stay := make([]string, 0, len(r.now.GetChecks())+1)
	for _, c := range r.now.GetChecks() {
		stay = append(stay, c.GetId())
	}
	if _, maintenance := r.was.Maintenance(); maintenance {
		at, _ := slices.BinarySearch(stay, consulname.MaintenanceCheck)
		stay = slices.Insert(stay, at, consulname.MaintenanceCheck)
	}
	prefix := InstanceName(r.key.Service.Name, r.key.ID) + "/"
	for _, kind := range [...]record.Kind{record.KindCheck, record.KindCheckStatus} {
		from := prefix
		for _, id := range stay {
			if kind == record.KindCheck || !r.anew[id] {
				ops = append(ops, removeRange(r.ids.rangeOf(kind, from, prefix+id)))
				from = prefix + id + "\x00"
			}
		}
		ops = append(ops, removeRange(r.ids.rangeOf(kind, from, record.PrefixEnd(prefix))))
	}
	return ops, nil
}

// instanceKey finds the record of an instance by the fields of a request. One of another region has none that this
// region may write.
func (v *View) instanceKey(k InstanceKey) (InstanceKey, namespaceIDs, error) {
	if !k.IsLocal() {
		return k, namespaceIDs{}, notHome(k.Service.Name, k.ID, v.RegionLabel(k.Scope, [16]byte{}))
	}
	in, ids, err := v.resolve("", k.Service.Tenant, k.Service.Namespace)
	if err != nil {
		return k, namespaceIDs{}, err
	}
	if err := valid.Label("service", k.Service.Name); err != nil {
		return k, namespaceIDs{}, err
	}
	if err := valid.InstanceID("id", k.ID); err != nil {
		return k, namespaceIDs{}, err
	}
	return in.Service(k.Service.Name).Instance(k.ID), ids, nil
}

// DeregisterOp removes an instance, its checks and their status. Outcome tells if there was none.
func DeregisterOp(v *View, k InstanceKey, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	k, ids, err := v.instanceKey(k)
	if err != nil {
		return record.Op{}, err
	}
	return w.txn(ids.tenant, record.ShardData, nil, deregisterOps(ids, k), nil), nil
}

func deregisterOps(ids namespaceIDs, k InstanceKey) []record.TxnOp {
	name := InstanceName(k.Service.Name, k.ID)
	from, to := name+"/", record.PrefixEnd(name+"/")
	return []record.TxnOp{
		remove(ids.key(record.KindInstance, name)),
		removeRange(ids.rangeOf(record.KindCheck, from, to)),
		removeRange(ids.rangeOf(record.KindCheckStatus, from, to)),
	}
}

// DrainOp marks an instance as draining until a time, at which RemoveDrainedOp is due; a zero time says that
// somebody else removes it. It holds only while the
// instance is as the view shows it; on Conflict, wait for a newer view and try again.
func DrainOp(v *View, k InstanceKey, until time.Time, w Write) (record.Op, error) {
	return drainOp(v, k, until, false, w)
}

// HandoverOp is DrainOp for a process that drains its own instance, which another process with the
// same ID may then register again. An operator's drain stays one.
func HandoverOp(v *View, k InstanceKey, until time.Time, w Write) (record.Op, error) {
	return drainOp(v, k, until, true, w)
}

func drainOp(v *View, k InstanceKey, until time.Time, handover bool, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	k, ids, err := v.instanceKey(k)
	if err != nil {
		return record.Op{}, err
	}
	i, ok := v.Instance(k)
	if !ok {
		return record.Op{}, noInstance(k.Service.Name, k.ID)
	}
	handover = handover && (!i.Instance.GetDraining() || i.Instance.GetHandover())
	mark, err := i.rewrite(true, handover, until)
	if err != nil {
		return record.Op{}, err
	}
	if i.IsNode() {
		mark.Attributes.LockIndex = v.At().Data // see DrainRevision
	}
	compare, otherwise := expecting(mark.Key, i.ModifyRevision)
	return w.txn(ids.tenant, record.ShardData, compare, []record.TxnOp{mark}, otherwise), nil
}

// rewrite returns a put of the instance's own record, in a state of draining.
func (i *InstanceView) rewrite(draining, handover bool, until time.Time) (record.TxnOp, error) {
	stored := proto.CloneOf(i.Instance)
	stored.Draining, stored.Region, stored.Handover = draining, "", nil
	if handover {
		stored.Handover = &handover
	}
	value, err := encodeInstance(stored)
	op := put(i.ids.instance(i.Key), value)
	if !until.IsZero() {
		op.Attributes.Flags, op.Attributes.LockIndex = uint64(max(until.UnixMilli(), 1)), i.DrainRevision
	}
	return op, err
}

// RemoveDrainedOp removes an instance that is still as in shows it, draining: registering it again cancels the
// removal, and Outcome then is Conflict.
func RemoveDrainedOp(in *InstanceView, w Write) (record.Op, error) {
	if !in.Key.IsLocal() {
		return record.Op{}, notHome(in.Key.Service.Name, in.Key.ID, in.Instance.GetRegion())
	}
	key := in.ids.key(record.KindInstance, InstanceName(in.Key.Service.Name, in.Key.ID))
	compare, otherwise := expecting(key, in.ModifyRevision)
	return w.txn(in.ids.tenant, record.ShardData, compare, deregisterOps(in.ids, in.Key), otherwise), nil
}

// RemoveCriticalOp removes an instance that is still critical as in shows it. It holds only while neither the registration
// nor what the critical checks said last has changed; else Outcome is Conflict.
func RemoveCriticalOp(in *InstanceView, w Write) (record.Op, error) {
	if !in.Key.IsLocal() {
		return record.Op{}, notHome(in.Key.Service.Name, in.Key.ID, in.Instance.GetRegion())
	}
	if in.InMaintenance() {
		return record.Op{}, fault.New(fault.Conflict, "instance %q of service %q is in maintenance", in.Key.ID, in.Key.Service.Name)
	}
	key := in.ids.key(record.KindInstance, InstanceName(in.Key.Service.Name, in.Key.ID))
	compare, otherwise := expecting(key, in.ModifyRevision)
	for _, p := range in.parts {
		if p.check != nil && healthOf(p.status) == pb.Health_HEALTH_CRITICAL {
			status := in.ids.key(record.KindCheckStatus, CheckName(in.Key.Service.Name, in.Key.ID, p.id))
			compare, otherwise = append(compare, unchanged(status, p.statusAt.revision)), append(otherwise, peek(status))
		}
	}
	return w.txn(in.ids.tenant, record.ShardData, compare, deregisterOps(in.ids, in.Key), otherwise), nil
}

// CheckStatusOp writes a transition of a check of an instance. It holds only while the very check that in shows
// exists: a late result never brings back a check that was removed, and never speaks for one made again.
func CheckStatusOp(in *InstanceView, status *pb.CheckStatus, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	if !in.Key.IsLocal() {
		return record.Op{}, notHome(in.Key.Service.Name, in.Key.ID, in.Instance.GetRegion())
	}
	meta, ok := in.CheckMeta(status.GetCheckId())
	if _, on := in.Maintenance(); !ok || on && status.GetCheckId() == consulname.MaintenanceCheck {
		return record.Op{}, noCheck(in.Key.Service.Name, in.Key.ID, status.GetCheckId())
	}
	value, err := encodeStatus(status)
	if err != nil {
		return record.Op{}, err
	}
	name := CheckName(in.Key.Service.Name, in.Key.ID, status.GetCheckId())
	check := in.ids.key(record.KindCheck, name)
	return w.txn(in.ids.tenant, record.ShardData,
		[]record.Compare{created(check, meta.CreateRevision)},
		[]record.TxnOp{put(in.ids.key(record.KindCheckStatus, name), value)},
		[]record.TxnOp{peek(check)}), nil
}

func encodeStatus(status *pb.CheckStatus) ([]byte, error) {
	if h := status.GetHealth(); h < pb.Health_HEALTH_PASSING || h > pb.Health_HEALTH_CRITICAL {
		return nil, fault.Field("health", "%d is not a valid health status for a check", h)
	}
	stored := proto.CloneOf(status)
	stored.Output = clip(status.GetOutput(), MaxOutput)
	return encode(stored)
}

// clip makes the output of a probe storable: valid UTF-8 without NUL, cut between runes.
func clip(s string, limit int) string {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}
