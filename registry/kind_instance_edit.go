package registry

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/consulname"
	"supercluster/registry/valid"
)

// Edit is a set of changes to instances of one tenant in this region. It is one transaction, which holds only
// while each instance that it names is registered as the view shows it, or is still absent.
type Edit struct {
	// Register creates or replaces instances with their checks, like RegisterOp. It ignores a maintenance check,
	// so an instance can be a changed result of InstanceView.Answer. It fails with Exists if the service has another
	// Consul name that maps to the same label, or if another service has the ID on the node and is not in Deregister.
	Register []*pb.Instance
	// Import is like Register, but stores the origin of each instance. Only discovery providers use it.
	Import []*pb.Instance
	// Deregister removes instances, and skips those that do not exist. MaxEditDeregister of them fit.
	Deregister []InstanceKey
	// Status and Maintenance apply to instances that exist or are in Register. Others are NotFound.
	Status      []StatusEdit
	Maintenance []MaintenanceEdit
	// Unchanged are further instances on which the edit depends.
	Unchanged []InstanceKey
}

// MaxEditDeregister is the number of deregistrations that fit into an Edit, beside a few other changes.
const MaxEditDeregister = 300

// StatusEdit sets the status of the check Status.CheckId. Status.Since defaults to the time of the write.
type StatusEdit struct {
	Key    InstanceKey
	Status *pb.CheckStatus
	// Initial skips the edit if the check keeps a status that it already has.
	Initial bool
}

// MaintenanceEdit starts maintenance, changes its reason, or ends it.
type MaintenanceEdit struct {
	Key    InstanceKey
	Enable bool
	Reason string
}

// EditOp returns the transaction of an edit. Its list Then is empty if the view shows nothing to change. It has one
// read in Else for each comparison, as Outcome requires. On Conflict or Exists from Outcome, build it again from a newer view.
func EditOp(v *View, e Edit, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	b := editor{view: v, write: w, op: w.txn(0, record.ShardData, nil, nil, nil), byKey: map[InstanceKey]*edited{}}
	if err := b.collect(e); err != nil {
		return record.Op{}, err
	}
	for _, x := range b.order {
		if err := b.emit(x); err != nil {
			return record.Op{}, err
		}
	}
	return b.op, nil
}

// RegisterAsSeenOp makes the changes of RegisterOp, but holds only while the instance is as the view shows it, or is
// still absent. That spares every node the search for checks that the view lacks. On Conflict or Exists, use RegisterOp.
func RegisterAsSeenOp(v *View, in *pb.Instance, w Write) (record.Op, *pb.Instance, error) {
	if v.Undecodable() > 0 { // the view may lack a check of the instance
		return RegisterOp(v, in, w)
	}
	return registerOp(v, in, w, (*registration).replaceSeen)
}

// replaceSeen builds the transaction of RegisterAsSeenOp. Checks and maintenance change only together with their
// instance, so one comparison covers them.
func (r *registration) replaceSeen(t *record.Txn) (err error) {
	key := r.ids.instance(r.key)
	if t.Then, err = r.puts(); err != nil || r.was == nil {
		t.Compare, t.Else = []record.Compare{absent(key)}, []record.TxnOp{peek(key)}
		return err
	}
	t.Compare, t.Else = []record.Compare{unchanged(key, r.was.ModifyRevision)}, []record.TxnOp{peek(key)}
	_, maintenance := r.was.Maintenance()
	for _, kind := range [...]record.Kind{record.KindCheck, record.KindCheckStatus} {
		for _, old := range r.was.Checks {
			id := old.GetId()
			stays := hasCheck(r.now.GetChecks(), id) || maintenance && id == consulname.MaintenanceCheck
			if !stays || kind == record.KindCheckStatus && r.anew[id] {
				t.Then = append(t.Then, remove(r.ids.check(kind, r.key, id)))
			}
		}
	}
	return nil
}

// editor builds the transaction of an Edit.
type editor struct {
	view  *View
	write Write
	op    record.Op
	byKey map[InstanceKey]*edited
	order []*edited
}

// edited is everything that an Edit does to one instance.
type edited struct {
	registration // now is nil unless the edit registers it
	deregister   bool
	status       []StatusEdit
	maintenance  *MaintenanceEdit
}

func (b *editor) instance(k InstanceKey) (*edited, error) {
	k, ids, err := b.view.instanceKey(k)
	if err != nil {
		return nil, err
	}
	if x, ok := b.byKey[k]; ok {
		return x, nil
	}
	if len(b.order) > 0 && b.op.Tenant != ids.tenant {
		return nil, fault.New(fault.Invalid, "a transaction cannot change the instances of several tenants")
	}
	was, _ := b.view.Instance(k)
	x := &edited{registration: registration{key: k, ids: ids, was: was}}
	b.op.Tenant, b.byKey[k], b.order = ids.tenant, x, append(b.order, x)
	return x, nil
}

func (b *editor) collect(e Edit) error {
	for _, k := range e.Deregister {
		x, err := b.instance(k)
		if err != nil {
			return err
		}
		x.deregister = true
	}
	for _, in := range e.Register {
		if err := b.register(in, nil); err != nil {
			return err
		}
	}
	for _, in := range e.Import {
		if err := b.register(in, in.GetOrigin()); err != nil {
			return err
		}
	}
	for _, s := range e.Status {
		x, err := b.existing(s.Key)
		if err != nil {
			return err
		}
		x.status = append(slices.DeleteFunc(x.status, func(o StatusEdit) bool { return o.Status.GetCheckId() == s.Status.GetCheckId() }), s)
	}
	for _, m := range e.Maintenance {
		x, err := b.existing(m.Key)
		if err != nil {
			return err
		}
		x.maintenance = &m
	}
	for _, k := range e.Unchanged {
		if _, err := b.instance(k); err != nil {
			return err
		}
	}
	return nil
}

func (b *editor) existing(k InstanceKey) (*edited, error) {
	x, err := b.instance(k)
	if err == nil && x.now == nil && (x.was == nil || x.deregister) {
		return nil, noInstance(k.Service.Name, k.ID)
	}
	return x, err
}

func (b *editor) register(in *pb.Instance, origin *pb.InstanceOrigin) error {
	r, err := b.view.prepareRegistration(in, origin, b.write)
	if err != nil {
		return err
	}
	x, err := b.instance(r.key)
	if err != nil {
		return err
	}
	if x.now != nil || x.deregister {
		return fault.New(fault.Invalid, "the transaction changes instance %q of service %q twice", r.key.ID, r.key.Service.Name)
	}
	for _, other := range b.order {
		if other.now == nil || other.key.Service != r.key.Service {
			continue
		}
		if err := checkSameService(r.now, other.now); err != nil {
			return err
		}
	}
	x.registration = *r
	if err := b.view.checkIDOnNode(r, func(k InstanceKey) bool { return b.byKey[k] != nil && b.byKey[k].deregister }); err != nil {
		return err
	}
	return b.view.guardService(r, b.op.Txn)
}

// emit adds the comparison and the operations of one instance. Checks change only together with their instance, so
// the comparison covers them, and no range has to be deleted.
func (b *editor) emit(x *edited) error {
	t, key := b.op.Txn, x.ids.instance(x.key)
	guard := absent(key)
	if x.was != nil {
		guard = unchanged(key, x.was.ModifyRevision)
	}
	t.Compare, t.Else = append(t.Compare, guard), append(t.Else, peek(key))
	if x.deregister && x.was != nil {
		t.Then = append(t.Then, deregisterOps(x.ids, x.key)...)
	}
	if x.now != nil {
		if err := b.emitRegistration(x); err != nil {
			return err
		}
	}
	for _, s := range x.status {
		if err := b.emitStatus(x, s); err != nil {
			return err
		}
	}
	if x.maintenance != nil {
		return b.emitMaintenance(x)
	}
	return nil
}

func (b *editor) emitRegistration(x *edited) error {
	puts, err := x.puts()
	if err != nil {
		return err
	}
	own := &record.Txn{Then: puts}
	if b.write.TenantBound {
		if err := restrictChecks(x.now, own); err != nil {
			return err
		}
	}
	for _, old := range x.oldChecks() {
		id := old.GetId()
		at := slices.IndexFunc(x.now.GetChecks(), func(c *pb.Check) bool { return c.GetId() == id })
		switch {
		case isMaintenance(old):
			continue
		case at < 0:
			own.Then = append(own.Then, remove(x.ids.check(record.KindCheck, x.key, id)))
		case x.was.CheckTenantBound(id) && (!x.anew[id] || proto.Equal(old, x.now.GetChecks()[at])):
			// A writer with more rights only carries the check along, also to a new address.
			own.Then[1+at].Attributes.Flags = checkTenantBound
		}
		replaced := slices.ContainsFunc(x.status, func(s StatusEdit) bool { return s.Status.GetCheckId() == id })
		if at < 0 || x.anew[id] && !replaced {
			own.Then = append(own.Then, remove(x.ids.check(record.KindCheckStatus, x.key, id)))
		}
	}
	t := b.op.Txn
	for i, op := range own.Then {
		if checks := x.now.GetChecks(); i == 0 || i > len(checks) || !x.stores(checks[i-1], op.Attributes.Flags) {
			t.Then = append(t.Then, op)
		}
	}
	return nil
}

// stores reports whether the instance already has a check, so that the edit need not write it.
func (x *edited) stores(c *pb.Check, flags uint64) bool {
	return !x.anew[c.GetId()] && slices.ContainsFunc(x.oldChecks(), func(old *pb.Check) bool { return proto.Equal(old, c) }) &&
		x.was.CheckTenantBound(c.GetId()) == (flags == checkTenantBound) && SameTags(x.was.Instance, x.now)
}

// SameTags reports whether two states of an instance have the same tags, as they were written. The
// Consul API shows them as part of each check, so a change of them is a change of the checks.
func SameTags(was, now *pb.Instance) bool {
	return slices.Equal(was.GetTags(), now.GetTags()) && slices.Equal(was.GetConsul().GetTags(), now.GetConsul().GetTags())
}

func (x *edited) oldChecks() []*pb.Check {
	if x.was == nil {
		return nil
	}
	return x.was.Checks
}

// checks returns the checks that the instance has after the edit, apart from maintenance.
func (x *edited) checks() []*pb.Check {
	if x.now != nil {
		return x.now.GetChecks()
	}
	return slices.DeleteFunc(slices.Clone(x.oldChecks()), isMaintenance)
}

func (b *editor) emitStatus(x *edited, s StatusEdit) error {
	id := s.Status.GetCheckId()
	if !hasCheck(x.checks(), id) {
		return noCheck(x.key.Service.Name, x.key.ID, id)
	}
	old := slices.IndexFunc(x.oldChecks(), func(c *pb.Check) bool { return c.GetId() == id })
	if old < 0 || x.was.Status[old] == nil || x.anew[id] {
		return b.putStatus(x, s.Status)
	}
	if s.Initial {
		return nil
	}
	if stored := x.was.Status[old]; stored.GetHealth() != s.Status.GetHealth() || stored.GetOutput() != s.Status.GetOutput() {
		return b.putStatus(x, s.Status)
	}
	// A status changes without its instance, so skipping the write takes a comparison of its own.
	t, key := b.op.Txn, x.ids.check(record.KindCheckStatus, x.key, id)
	at, _ := x.was.findPart(id)
	t.Compare, t.Else = append(t.Compare, unchanged(key, x.was.parts[at].statusAt.revision)), append(t.Else, peek(key))
	return nil
}

func (b *editor) putStatus(x *edited, status *pb.CheckStatus) error {
	if status.GetSince() == nil {
		status = proto.CloneOf(status)
		status.Since = timestamppb.New(time.Unix(0, b.write.Writer.Time))
	}
	value, err := encodeStatus(status)
	b.op.Txn.Then = append(b.op.Txn.Then, put(x.ids.check(record.KindCheckStatus, x.key, status.GetCheckId()), value))
	return err
}

func (b *editor) emitMaintenance(x *edited) error {
	const id = consulname.MaintenanceCheck
	m, t := x.maintenance, b.op.Txn
	if err := valid.Text("reason", m.Reason, MaxOutput); err != nil {
		return err
	}
	if reason, on := x.was.Maintenance(); on == m.Enable && (!on || reason == m.Reason) {
		return nil
	}
	if hasCheck(x.checks(), id) || x.was != nil && slices.ContainsFunc(x.was.Checks, func(c *pb.Check) bool { return c.GetId() == id && !isMaintenance(c) }) {
		return errMaintenanceID()
	}
	if x.now == nil { // its revision must rise, also when the edit only deletes records
		again, err := x.was.rewrite(x.was.Instance.GetDraining(), x.was.Instance.GetHandover(), x.was.DrainUntil)
		if err != nil {
			return err
		}
		t.Then = append(t.Then, again)
	}
	if !m.Enable {
		t.Then = append(t.Then, remove(x.ids.check(record.KindCheck, x.key, id)), remove(x.ids.check(record.KindCheckStatus, x.key, id)))
		return nil
	}
	check, err := encode(&pb.Check{Id: id, Type: pb.CheckType_CHECK_TYPE_MAINTENANCE})
	if err != nil {
		return err
	}
	t.Then = append(t.Then, put(x.ids.check(record.KindCheck, x.key, id), check))
	return b.putStatus(x, &pb.CheckStatus{CheckId: id, Health: pb.Health_HEALTH_CRITICAL, Output: m.Reason})
}

func errMaintenanceID() error {
	return fault.New(fault.Invalid, "an instance in maintenance cannot have its own check with the ID %q", consulname.MaintenanceCheck).
		WithHint("give the check another ID")
}
