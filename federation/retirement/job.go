package retirement

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxNames limits the names in a count.
const maxNames = 100

// job checks or moves the data of all namespaces.
type job struct {
	*Mover
	adoption.DataOrder
	stop  context.CancelFunc
	asked time.Time // guarded by Mover.mu
	// result and err are final once ended is closed.
	ended  chan struct{}
	result *pb.MoveProgress
	err    error

	// adds is what the namespaces that have been checked add to the usage of each tenant.
	adds map[string]record.Usage

	doingMu sync.Mutex
	doing   string
}

// namespace is one whose data is in this region's store.
type namespace struct {
	registry.NamespaceKey
	ids adoption.Space
}

func (n namespace) String() string { return n.Tenant + "/" + n.Namespace }

// namespaces omits those that survive their region.
func (m *Mover) namespaces() (all []namespace, _ error) {
	v := m.cfg.Data.View()
	for tenant := range v.Tenants() {
		for ns := range v.Namespaces(tenant.GetName()) {
			n := namespace{registry.NamespaceOf(tenant.GetName(), ns.GetName()), adoption.Space{Tenant: tenant.GetId(), Namespace: ns.GetId()}}
			home, err := m.cfg.Federation.Homes().FreshHome(tenant.GetId(), ns.GetId(), "")
			switch _, survives := v.Group(home.Region); {
			case err != nil:
				return nil, err
			case survives:
			case v.Hold(n.NamespaceKey) > adoption.RetirementHold:
				return nil, fault.New(fault.Busy, "namespace %s is moving to or from the group", n)
			default:
				all = append(all, n)
			}
		}
	}
	return all, nil
}

func (j *job) status() string {
	j.doingMu.Lock()
	defer j.doingMu.Unlock()
	return j.doing
}

func (j *job) report(format string, args ...any) {
	j.doingMu.Lock()
	defer j.doingMu.Unlock()
	j.doing = fmt.Sprintf(format, args...)
}

func (j *job) finish(err error) {
	j.err = err
	close(j.ended)
}

func (j *job) run(ctx context.Context) error {
	if j.Write {
		j.freezing.Lock()
		defer j.freezing.Unlock()
	}
	if err := j.cfg.Data.Secrets.CatchUp(ctx); err != nil {
		return err
	}
	all, err := j.namespaces()
	each := func(step func(context.Context, namespace) error) {
		for i := 0; err == nil && i < len(all); i++ {
			err = step(ctx, all[i])
		}
	}
	j.adds = map[string]record.Usage{}
	if j.Write {
		each(j.freeze)
	}
	if err == nil {
		err = j.awaitWithdrawal(ctx)
	}
	each(func(ctx context.Context, n namespace) error { return j.merge(ctx, n, false) })
	if j.Write {
		checked := err == nil
		each(func(ctx context.Context, n namespace) error { return j.merge(ctx, n, true) })
		if checked && err != nil {
			j.interrupted.Store(new(time.Now()))
		}
	}
	return err
}

func (j *job) freeze(ctx context.Context, n namespace) error {
	hold := &record.Hold{Tenant: n.ids.Tenant, Namespace: n.ids.Namespace, Epoch: adoption.RetirementHold, Writer: writer(j.Principal)}
	_, err := j.cfg.Region.Propose(ctx, record.Op{Type: record.OpHold, Hold: hold})
	if err == nil {
		return nil
	}
	space, failed := j.cfg.Data.Open(n.NamespaceKey)
	if failed != nil {
		return err
	}
	defer space.Close()
	return cmp.Or(space.CheckLeases(), err)
}

// merge checks a namespace against the new home, or with write sends it there.
func (j *job) merge(ctx context.Context, n namespace, write bool) error {
	if err := j.cfg.Data.Secrets.CatchUp(ctx); err != nil {
		return err
	}
	space, err := j.cfg.Data.Open(n.NamespaceKey)
	if err != nil {
		return err
	}
	defer space.Close()
	if j.Write && space.Hold != adoption.RetirementHold {
		return fault.New(fault.Busy, "namespace %s is not frozen", n)
	}
	offer, err := space.Offer()
	if err = cmp.Or(err, space.CheckLeases()); err == nil && space.Hold == 0 { // a frozen token cannot be evaluated
		err = j.checkOrphans(n, offer)
	}
	r := run{Region: j.Region, Principal: j.Principal, Space: n.ids}
	if err == nil && write && offer.Len() > 0 {
		r, err = j.beginRun(ctx, r)
	}
	if err != nil {
		return err
	}
	verb := "checking"
	if write {
		verb = "copying"
	} else if j.Write {
		verb = "rechecking"
	}
	result, err := offer.Send(ctx, write, func(call transfer.Merge, done int) (transfer.Merged, error) {
		j.report("%s the data of %s: %d of %d records", verb, n, done, offer.Len())
		return j.ask(ctx, r, call)
	})
	if offer.Len() == 0 && result.Deleted() == "" &&
		(err == nil || fault.Is(err, fault.NotFound) || fault.Is(err, fault.Denied) || fault.Is(err, fault.Conflict)) {
		return nil // the new home only learns the revision, if it takes part
	}
	if err == nil && !write {
		j.describe(n, offer, &result)
		err = j.checkRoom(n, result.Room)
	}
	if err == nil && result.Unproved {
		err = j.checkUnproved(j.cfg.Federation.Homes().Name(j.Region))
	}
	return j.explain(n, &result, err)
}

// checkOrphans fails if a token would gain permissions by losing its parent.
func (j *job) checkOrphans(n namespace, offer *transfer.Offer) error {
	for _, accessor := range offer.Orphans {
		if j.cfg.ExceedsParent(accessor) {
			return fault.New(fault.Conflict, "the Vault token with the accessor %s in %s is limited by its parent, which stays here", accessor, n).
				WithHint("revoke it, or reduce its policies to what its parent may do")
		}
	}
	return nil
}

// checkRoom fails unless the quota of a tenant has room for a namespace and for those before it.
func (j *job) checkRoom(n namespace, room transfer.Room) error {
	for l, adds := range j.adds[n.Tenant] {
		room.Adds[l] += adds
	}
	j.adds[n.Tenant] = room.Adds
	return room.Check()
}

// explain returns why the data of a namespace cannot move, or nil.
func (j *job) explain(n namespace, result *transfer.Result, err error) error {
	target := j.cfg.Federation.Homes().Name(j.Region)
	switch f, ok := fault.As(err); {
	case result.Obstacle != "":
		return fault.New(fault.Conflict, "the data of %s cannot be merged with that of region %s: %s", n, target, result.Obstacle).
			WithHint("change that in one of the regions, and repeat the command")
	case ok && (f.Kind != fault.Exhausted || result.Conflicts() == ""):
		return fault.Wrap(f.Kind, err, "the data of %s cannot move to region %s: %s", n, target, f.Message).WithHint("%s", f.Hint)
	case result.Conflicts() != "":
		return fault.New(fault.Conflict, "names of %s are in use in region %s: %s", n, target, result.Conflicts()).
			WithHint("%s", transfer.ConflictHint)
	case result.Deleted() != "":
		return fault.New(fault.Conflict, "an abandoned attempt has left copies in region %s of what was deleted from %s since: %s",
			target, n, result.Deleted()).WithHint("clients there may have used them, so delete them there and repeat the command; " +
			"to keep one, run `supercluster federation superseded NAME --discard` there first")
	}
	return err
}

func (j *job) describe(n namespace, offer *transfer.Offer, result *transfer.Result) {
	p := j.result
	for _, c := range offer.Counts {
		p.Data = append(p.Data, &pb.RecordCount{Tenant: n.Tenant, Namespace: n.Namespace, Kind: c.What, Count: c.Count})
	}
	if count := len(offer.Rotating); count > 0 {
		p.PausedRotations = append(p.PausedRotations, &pb.RecordCount{
			Tenant: n.Tenant, Namespace: n.Namespace, Kind: record.KindSecret.Name(), Count: uint64(count),
			Names: offer.Rotating[:min(count, maxNames)],
		})
	}
	if result.KeepsRoot {
		p.Warnings = append(p.Warnings, fmt.Sprintf("in %s, region %s keeps its own etcd user root, so the password that root has here ends",
			n, j.cfg.Federation.Homes().Name(j.Region)))
	}
	if result.Widens {
		p.Warnings = append(p.Warnings, fmt.Sprintf("in %s, the policies and tokens of each region will apply to the data of both", n))
	}
	if count := len(offer.Orphans); count > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("in %s, %d of the tokens become orphans, because their parents stay here", n, count))
	}
}

// ask makes one call of a run in the new home.
func (m *Mover) ask(ctx context.Context, r run, call transfer.Merge) (answer transfer.Merged, _ error) {
	call.Run = r.number()
	payload, _ := json.Marshal(call) // only strings, numbers and bytes
	order := adoption.RegionOrder{Region: r.Region, Principal: r.Principal}
	payload, err := m.cfg.Federation.Adopter().AskAboutData(ctx, order, r.Space, payload)
	if err == nil && json.Unmarshal(payload, &answer) != nil {
		err = fault.New(fault.Invalid, "its response is malformed")
	}
	return answer, err
}
