package retirement

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/internal/global/transfer"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// maxNames limits the names in a count, and maxConflicts those in an error.
	maxNames     = 100
	maxConflicts = 5
)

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
	if err := cmp.Or(j.checkLevel(), j.cfg.Data.Secrets.CatchUp(ctx)); err != nil {
		return err
	}
	all, err := j.namespaces()
	each := func(step func(context.Context, namespace) error) {
		for i := 0; err == nil && i < len(all); i++ {
			err = step(ctx, all[i])
		}
	}
	if j.Write {
		each(j.freeze)
	}
	each(func(ctx context.Context, n namespace) error { return j.merge(ctx, n, false) })
	if j.Write {
		each(func(ctx context.Context, n namespace) error { return j.merge(ctx, n, true) })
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
	if err = cmp.Or(err, space.CheckLeases()); err != nil {
		return err
	}
	s := &sending{job: j, namespace: n}
	opened, err := s.send(ctx, transfer.Merge{From: offer.Outline, Write: write})
	if offer.Len() == 0 { // the new home only learns the revision, if it takes part
		if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Denied) || fault.Is(err, fault.Conflict) {
			return nil
		}
		s.conflicts, s.total = nil, 0
	}
	if err == nil && !write {
		j.describe(n, offer, opened.Widens)
		err = s.checkSent(ctx, offer)
	}
	if err == nil {
		err = s.sendItems(ctx, offer, write)
	}
	return cmp.Or(err, s.refusal())
}

func (j *job) describe(n namespace, offer *transfer.Offer, widens bool) {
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
	if widens {
		p.Warnings = append(p.Warnings, fmt.Sprintf("in %s, the policies and tokens of each region will apply to the data of both", n))
	}
	if offer.Orphans > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("in %s, %d of the tokens become orphans, because their parents stay here", n, offer.Orphans))
	}
}

// sending is one pass over a namespace.
type sending struct {
	*job
	namespace namespace
	conflicts []string
	total     int
}

func (s *sending) target() string { return s.cfg.Federation.Homes().Name(s.Region) }

func (s *sending) send(ctx context.Context, call transfer.Merge) (answer transfer.Merged, _ error) {
	payload, _ := json.Marshal(call) // only strings, numbers and bytes
	payload, err := s.Ask(ctx, s.namespace.ids, payload)
	if f, ok := fault.As(err); ok {
		const text = "the data of %s cannot move to region %s: %s"
		return answer, fault.Wrap(f.Kind, err, text, s.namespace, s.target(), f.Message).WithHint("%s", f.Hint)
	} else if err != nil {
		return answer, err
	}
	if json.Unmarshal(payload, &answer) != nil {
		return answer, fault.New(fault.Invalid, "the response of region %s is malformed", s.target())
	}
	if answer.Obstacle != "" {
		return answer, fault.New(fault.Conflict, "the data of %s cannot be merged with that of region %s: %s",
			s.namespace, s.target(), answer.Obstacle).WithHint("change that in one of the regions, and repeat the command")
	}
	for _, name := range answer.Conflicts {
		if slices.Contains(s.conflicts, name) {
			continue
		}
		s.total++
		if len(s.conflicts) < maxConflicts {
			s.conflicts = append(s.conflicts, name)
		}
	}
	if call.Write {
		return answer, s.refusal()
	}
	return answer, nil
}

func (s *sending) refusal() error {
	if s.total == 0 {
		return nil
	}
	names := strings.Join(s.conflicts, ", ")
	if more := s.total - len(s.conflicts); more > 0 {
		names += fmt.Sprintf(", and %d more", more)
	}
	return fault.New(fault.Conflict, "names of %s are in use in region %s: %s", s.namespace, s.target(), names).
		WithHint("delete or rename them in one of the regions, and repeat the command")
}

func (s *sending) sendItems(ctx context.Context, offer *transfer.Offer, write bool) error {
	verb, done := "checking", 0
	if write {
		verb = "copying"
	} else if s.Write {
		verb = "rechecking"
	}
	for call, err := range offer.Batches(ctx, write) {
		s.report("%s the data of %s: %d of %d records", verb, s.namespace, done, offer.Len())
		if err == nil && write {
			err = s.noteSent(ctx, call.Names())
		}
		if err == nil {
			_, err = s.send(ctx, call)
		}
		if err != nil {
			return err
		}
		done += len(call.Items)
	}
	return nil
}

// sentKey is that of a setting with names that were sent to the new home. Its name ends with their hash.
func (s *sending) sentKey(hash []byte) record.Key {
	name := fmt.Sprintf("retirement-sent/%x/%08x/%08x/%x", s.Region, s.namespace.ids.Tenant, s.namespace.ids.Namespace, hash)
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

func (s *sending) noteSent(ctx context.Context, names []transfer.Parcel) error {
	if len(names) == 0 {
		return nil
	}
	value, _ := json.Marshal(names) // only numbers and bytes
	hash := sha256.Sum256(value)
	put := record.TxnOp{Type: record.TxnPut, Key: s.sentKey(hash[:]), Value: value}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer(s.Principal), Then: []record.TxnOp{put}}
	_, err := s.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}

// checkSent reports as conflicts the copies of an earlier run whose records have been deleted here.
func (s *sending) checkSent(ctx context.Context, offer *transfer.Offer) error {
	key := s.sentKey(nil)
	rng := record.Range{Shard: key.Shard, Kind: key.Kind, Scope: key.Scope, From: key.Name, To: record.PrefixEnd(key.Name), Limit: 1}
	for {
		page, _, err := s.cfg.Region.Range(ctx, rng, 0, record.LevelLocal)
		if err != nil || len(page.Records) == 0 {
			return err
		}
		var names []transfer.Parcel
		if json.Unmarshal(page.Records[0].Value, &names) != nil {
			return fault.New(fault.Corrupt, "the list of the records that an earlier run has sent is damaged")
		}
		if names, err = offer.Gone(names); err == nil && len(names) > 0 {
			_, err = s.send(ctx, transfer.Merge{Gone: names})
		}
		if err != nil {
			return err
		}
		rng.From = page.Records[0].Key.Name + "\x00"
	}
}
