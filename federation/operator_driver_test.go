//go:build integration

package federation

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/local"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/test/testutil/operator"
)

// worldDriver applies operator actions to a simulated world. It calls what the API would call.
type worldDriver struct {
	*world
	sites      map[string]*site
	backups    map[string]*state.Memory
	partitions []operator.Action
	sessions   map[string]progress.Write
	observed   map[*site]uint64 // the data revision of the last observation
	traffic    worldTraffic
}

func newWorldDriver(t *testing.T) *worldDriver {
	w := newWorld(t, 20*time.Millisecond)
	// Idle regions take most of the time, so their periods are doubled. The timeouts are a server's.
	w.tuning = Tuning{ProbeEvery: 2 * time.Second, OfferEvery: 4 * time.Second, DutyEvery: 400 * time.Millisecond}
	w.operator = func(*ForwardedCall) bool { return true }
	return &worldDriver{
		world: w, sites: map[string]*site{}, backups: map[string]*state.Memory{}, sessions: map[string]progress.Write{}, observed: map[*site]uint64{},
	}
}

func (d *worldDriver) setUp(regions []string) {
	for _, name := range regions {
		s := d.region(name)
		s.do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}})
		d.sites[name] = s
	}
	d.mesh(d.regions...)
	for _, s := range d.regions {
		for _, p := range operator.Placements() {
			s.place(p.Prefix, d.sites[p.Home])
		}
	}
	d.converge(time.Minute)
}

func (d *worldDriver) Do(a operator.Action) (operator.Result, error) {
	s := d.sites[a.Region]
	switch a.Verb {
	case operator.Write:
		return d.write(s, putOf(config(a.Name), a.Value())), nil
	case operator.Delete:
		if _, found := s.of(s, config(a.Name)); !found {
			return operator.Result{Err: errors.New("there is no such entry")}, nil
		}
		return d.write(s, deletionOf(config(a.Name))), nil
	case operator.Deny:
		value, err := local.Encode(&pb.Intention{Source: "web", Destination: a.Name, Action: intention.Deny})
		return d.write(s, putOf(placed(record.KindIntention, "web-"+a.Name), string(value))), err
	case operator.Register:
		value, err := local.Encode(&pb.Instance{Address: "127.0.0.1", Port: 80})
		return d.write(s, putOf(instance(a.Name+"/one"), string(value))), err
	case operator.Backup:
		d.backups[a.BackupDir()] = s.store.pin()
	case operator.Restore, operator.Rebuild, operator.Move:
		return operator.Result{}, d.restart(s, a)
	case operator.LoseMajority, operator.Stop, operator.StallDisk, operator.FillDisk, operator.Recover:
		d.damage(s, a)
	case operator.FailInstance, operator.MendInstance:
		d.traffic.failing[s] = a.Verb == operator.FailInstance
	case operator.Partition, operator.CutOneWay:
		d.partitions = append(d.partitions, a)
		d.applyPartitions()
	case operator.Reconnect:
		d.partitions = nil
		d.applyPartitions()
	case operator.MoveHome, operator.Retire:
		return d.probeDuring(s, a), nil
	default:
		err := d.administer(s, a)
		return operator.Result{Err: err, Uncertain: (a.Verb == operator.Adopt || a.Verb >= operator.MoveHome) && fault.Is(err, fault.Deadline)}, nil
	}
	return operator.Result{}, nil
}

// probeDuring applies an action, and looks for writable homes more often than a packet can arrive.
func (d *worldDriver) probeDuring(s *site, a operator.Action) operator.Result {
	done, most := make(chan error), map[string][]string{}
	go func() { done <- d.administer(s, a) }()
	for {
		select {
		case err := <-done:
			return operator.Result{Err: err, Uncertain: fault.Is(err, fault.Deadline), Writable: most}
		case <-time.After(8 * time.Millisecond):
		}
		synctest.Wait()
		now := map[string][]string{}
		for _, region := range d.regions {
			for _, prefix := range writablePrefixes(region) {
				if now[prefix] = append(now[prefix], region.name); len(now[prefix]) > len(most[prefix]) {
					most[prefix] = now[prefix]
				}
			}
		}
	}
}

// writablePrefixes asks the state machine with deletions of a missing record, which change nothing. A fence
// lets those through, so a region that heals is asked with a put, which it must reject.
func writablePrefixes(s *site) (all []string) {
	row, _, _ := state.ReadFederation(s.store.pin())
	ns, federated, _ := state.ReadFederated(s.store.pin(), 1, 1)
	for _, p := range operator.Placements() {
		if !federated || ns.Home(p.Prefix).Home != state.AliasSelf {
			continue
		}
		probe := deletionOf(config(p.Prefix + "missing"))
		if row.Fence == record.FenceHealing {
			probe = putOf(probe.Key, "accepted despite the fence")
		}
		if _, err := s.store.apply(writing(probe)); err == nil {
			all = append(all, p.Prefix)
		}
	}
	return all
}

func (d *worldDriver) write(s *site, op record.TxnOp) operator.Result {
	if err := s.fed().Gate().AwaitPeers(d.t.Context(), writing(op)); err != nil {
		return operator.Result{Err: err}
	}
	result, err := s.store.apply(writing(op))
	if err != nil {
		return operator.Result{Err: err}
	}
	token := fmt.Sprint(len(d.sessions))
	d.sessions[token] = progress.Write{Region: s.id, Incarnation: s.fed().progress.TokenIncarnation(), Revision: result.Revision}
	return operator.Result{Token: token}
}

func (d *worldDriver) administer(s *site, a operator.Action) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 6*time.Second)
	defer cancel()
	admin, w := s.fed().Admin(), record.Writer{Time: time.Now().UnixNano(), Actor: "ops"}
	switch a.Verb {
	case operator.Adopt:
		_, err = s.fed().Adopter().Adopt(ctx, adoption.Order{Space: defaultSpace, Prefix: a.Name, Home: d.sites[a.Peer].id, Force: a.Force, Writer: w})
	case operator.MoveHome:
		err = s.tryMove(adoption.MoveOrder{Prefix: a.Name, To: d.sites[a.Peer].id}, 6*time.Second)
	case operator.TakeOver:
		err = s.tryTakeOver(d.sites[a.Peer], a.Force, 10*time.Second)
	case operator.Retire:
		_, err = untilDone(10*time.Second, func(*pb.MoveProgress) (*pb.MoveProgress, error) {
			return s.fed().Adopter().Retire(context.Background(), s.id, adoption.RegionOrder{Region: d.sites[a.Peer].id, Principal: "ops", Force: true})
		})
	case operator.Join:
		var invited *pb.InviteMemberResponse
		if invited, err = admin.InviteMember(ctx, &pb.InviteMemberRequest{Tenants: []string{"default"}}, w); err == nil {
			_, err = d.sites[a.Peer].fed().Admin().JoinFederation(ctx, &pb.JoinFederationRequest{Invitation: invited.GetInvitation()}, w)
		}
	case operator.Remove:
		err = admin.RemovePeer(ctx, a.Peer, w)
	case operator.Invite:
		var invitation *pb.Invitation
		if invitation, err = admin.Invite(ctx, 0, w); err == nil {
			_, err = d.sites[a.Peer].fed().Admin().Accept(ctx, invitation, w)
		}
	case operator.Rename:
		_, err = admin.Rename(ctx, a.Name, w)
	case operator.Unfence:
		_, err = admin.Unfence(ctx, w)
	default:
		d.t.Fatalf("the driver does not support %s", a)
	}
	time.Sleep(time.Millisecond) // virtual: the API waits until its node has seen the change
	return err
}

// restart stops a region, replaces its data or its address, and starts it.
func (d *worldDriver) restart(s *site, a operator.Action) error {
	s.servers[0].stop()
	switch a.Verb {
	case operator.Restore:
		rows, err := rowsAfterRestore(d.backups[a.BackupDir()], s.store.Status().Applied)
		if err != nil {
			return err
		}
		s.store.Restore(rows)
	case operator.Rebuild:
		s.founder = true
		s.store.Restore(state.NewMemory())
		s.do(record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: s.id, Name: s.name}})
		s.do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}})
	default:
	}
	if a.Verb == operator.Move || a.NewAddresses {
		s.n += len(d.regions)
	}
	s.start("n1")
	d.applyPartitions()          // for the new address
	time.Sleep(time.Millisecond) // virtual: the node reads its peers
	return nil
}

// rowsAfterRestore converts the rows of a backup as `backup restore` does.
func rowsAfterRestore(backup *state.Memory, index uint64) (*state.Memory, error) {
	restore := state.Restore{AppliedIndex: index, Reason: restoreReason(backup), At: time.Now().UnixNano()}
	rows := state.NewMemory()
	it, err := backup.Scan(nil, []byte{0xff}, false)
	if err != nil {
		return nil, err
	}
	for err == nil && it.Next() {
		value, keep, failed := restore.Row(it.Key(), it.Value())
		if err = failed; err == nil && keep {
			err = rows.Set(it.Key(), value)
		}
	}
	return rows, errors.Join(err, it.Close())
}

func (d *worldDriver) applyPartitions() {
	for _, from := range d.regions {
		for _, to := range d.regions {
			cut := slices.ContainsFunc(d.partitions, func(a operator.Action) bool { return a.Drops(from.name, to.name) })
			d.oneWay(from, to, cut || d.traffic.faults[from] == operator.Stop || d.traffic.faults[to] == operator.Stop)
		}
	}
}

// nameOf returns the original name of a region.
func (d *worldDriver) nameOf(id string) string {
	for _, s := range d.regions {
		if hex.EncodeToString(s.id[:]) == id {
			return s.name
		}
	}
	return id
}

func (d *worldDriver) Observe(region string, services []string) (operator.State, error) {
	synctest.Wait() // the regions now stand still until time passes
	s := d.sites[region]
	out := operator.State{Homes: map[string]string{}, Records: map[string]string{}}
	federated := s.fed().Homes().Federated(1, 1)
	for _, p := range operator.Placements() {
		if home := s.fed().Homes().Home(1, 1, p.Prefix); federated {
			out.Homes[p.Prefix] = d.nameOf(hex.EncodeToString(home.Region[:]))
		}
	}
	status, err := s.fed().Admin().Status(context.Background())
	if err != nil {
		return out, err
	}
	out.SetStatus(status, d.nameOf)
	out.Writable = writablePrefixes(s)
	if err := observeRecords(s, services, &out); err != nil || !federated {
		return out, err
	}
	if err := d.observeGaps(s, services, &out); err != nil {
		return out, err
	}
	superseded, _, err := s.fed().Adopter().Superseded(defaultSpace, "", 0, true)
	for i := range superseded {
		kept, deny := &superseded[i].Kept, &pb.Intention{}
		one := operator.Record{Name: kept.Key.Name, Value: string(kept.Value)}
		if kept.Key.Kind == record.KindIntention && proto.Unmarshal(kept.Value, deny) == nil {
			one = operator.Record{Name: deny.GetDestination(), Value: operator.Denied}
		}
		out.Superseded = append(out.Superseded, one)
	}
	return out, err
}

// observeGaps reports a call as allowed if its intention was missing at any revision since the last
// observation.
func (d *worldDriver) observeGaps(s *site, services []string, out *operator.State) error {
	rows := s.store.pin()
	for _, name := range services {
		versions, err := state.History(rows, placed(record.KindIntention, "web-"+name), record.ConfigVersions)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(versions, func(v record.Record) bool { return v.Deleted && v.ModifyRevision > d.observed[s] }) {
			delete(out.Records, name)
		}
	}
	at, err := state.PositionsOf(rows)
	d.observed[s] = at.Data
	return err
}

// observeRecords reads the config entries, and builds the view from which proxies are configured.
func observeRecords(s *site, services []string, out *operator.State) error {
	rows := s.store.pin()
	entries, err := state.ReadRange(rows, record.Range{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindConfig}, 0)
	if err != nil {
		return err
	}
	for i := range entries.Records {
		out.Records[entries.Records[i].Key.Name] = string(entries.Records[i].Value)
	}
	view, err := loadView(s)
	if err != nil {
		return err
	}
	for service := range view.AllServices() {
		out.Registered = append(out.Registered, service.Key.Name)
	}
	trust := intention.Assumed(view, &workload.Trust{})
	own := slices.IndexFunc(trust.Domains, func(d workload.Domain) bool { return d.Local })
	web := workload.Name{Tenant: "default", Namespace: "default", Name: "web"}.ID(trust.Domains[own].Name)
	for _, name := range services {
		if !intention.For(view, trust, registry.NamespaceOf("", "").Service(name)).Decide(web, nil).Allowed {
			out.Records[name] = operator.Denied
		}
	}
	return nil
}

func (d *worldDriver) Read(region, name, token string, wait time.Duration) operator.Reading {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	s, w := d.sites[region], d.sessions[token]
	at, err := state.PositionsOf(s.store.pin())
	if err == nil {
		w.Unreached = w.Region == s.id && at.Data < w.Revision
		subject := progress.Subject{Tenant: 1, Namespace: 1, Kind: record.KindConfig, Name: name}
		err = s.fed().progress.AwaitWrite(ctx, w, subject, []record.Class{record.ClassConfig})
	}
	value, _ := s.of(s, config(name))
	return operator.Reading{Value: value, Err: err, TimedOut: fault.Is(err, fault.Deadline)}
}
