package replica

import (
	"context"
	"encoding/hex"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

const (
	// deliveryTime is how long a region must stay in contact after a version was written, for the
	// version to count as delivered. That is the only evidence if the region cannot be asked.
	deliveryTime = 500 * time.Millisecond
	// recentContact is the longest silence of a region that cannot be asked, while credentials wait for
	// copies. It may have reported an outdated copy to a former leader.
	recentContact = 3 * time.Second
	askTimeout    = 2 * time.Second
	// deliveryWait is the age of a version up to which AwaitDelivery waits for it.
	deliveryWait = 5 * time.Second
	deliveryPoll = 50 * time.Millisecond
)

// inspect reads the state of the replication of a secret. It returns nil if there is none.
func (r *Runner) inspect(ref registry.Ref) (*sending, error) {
	if r == nil {
		return nil, nil
	}
	s := &sending{Runner: r, view: r.cfg.Views.View()}
	tenant, namespace, _ := s.view.NamespaceIDs(ref.Tenant, ref.Namespace)
	s.id = secretID{tenant, namespace, ref.Name, false}
	if s.ref, s.secret, _ = find(s.view, s.id); s.secret == nil {
		return nil, nil
	}
	return s, state.Read(r.cfg.Region, s.load)
}

// CheckDelivery returns an error if a region may keep serving its copy of a secret, because this region
// would not send it a new version. It works on a nil Runner.
func (r *Runner) CheckDelivery(ref registry.Ref) error {
	s, err := r.inspect(ref)
	if s == nil || err != nil {
		return err
	}
	return s.checkSendable()
}

func (s *sending) checkSendable() error {
	m, ref := s.secret.Message, s.ref
	switch {
	case s.federation.Fence != record.FenceNone && len(m.GetRegions()) > 0:
		return fault.New(fault.Conflict, "the region is fenced, so the copies of the secret receive no new version").
			WithHint("wait until `supercluster federation status` shows no fence")
	case m.GetStatus().GetRestoreProblem() != "":
		return fault.New(fault.Conflict, "the secret differs from its copies after a restore, so they may receive no new version").
			WithHint("review it with `supercluster secret get %[1]s`, confirm with `supercluster secret put %[1]s --regions '%[2]s'`, then rotate it",
				ref.Name, strings.Join(m.GetRegions(), ","))
	case s.healed && len(s.stored.metadata.GetRecipients()) > 0, s.held() && s.stored.revision > s.view.At().Data:
		return fault.New(fault.Conflict, "the secret has not been compared with its copies since the restore").WithHint("retry in a few seconds")
	}
	for i, d := range s.destinations {
		switch sent := m.GetStatus().GetReplicas()[i]; {
		case sent.GetVersion() == 0:
		case d.removed:
			return fault.New(fault.Conflict, "region %q has a copy of the secret, but is no longer a peer", sent.GetRegion()).
				WithHint("peer with it again, or remove it with `supercluster secret put %s --regions LIST`", ref.Name)
		case sent.GetError() != "" && d.obstacle == "": // any other obstacle removes the copy
			return fault.New(fault.Conflict, "region %q has a copy, but %s", sent.GetRegion(), sent.GetError()).
				WithHint("fix the cause, or remove the region with `supercluster secret put %s --regions LIST`", ref.Name)
		}
	}
	return nil
}

// AwaitDelivery returns an error if a copy of a secret may still serve an older version than the current
// one of m. It waits a few seconds for a new version. It works on a nil Runner.
func (r *Runner) AwaitDelivery(ctx context.Context, ref registry.Ref, m *pb.Secret) error {
	v := secretspec.Version(m, 0)
	waiting, cancel := context.WithTimeout(ctx, deliveryWait-max(time.Since(v.GetCreated().AsTime()), 0))
	defer cancel()
	for {
		s, err := r.inspect(ref)
		if s == nil || err != nil {
			return err
		}
		if err := s.checkSendable(); err != nil {
			return err
		}
		if err := s.checkDelivered(ctx, v, time.Now()); err == nil || !lifecycle.Sleep(waiting, deliveryPoll) {
			return err
		}
	}
}

func (s *sending) checkDelivered(ctx context.Context, v *pb.SecretVersion, now time.Time) error {
	status := s.secret.Message.GetStatus()
	for i, d := range s.destinations {
		sent, last := status.GetReplicas()[i], s.answers.get(s.id, d.id)
		// The return of a former home does not update its status.
		returned := sent.GetVersion() == 0 && sent.GetError() == "" && s.homes.after(sent.GetRegionId()) != nil && !s.stillLost(d)
		if sent.GetVersion() == 0 && !returned || last.confirmed != nil && proto.Equal(last.confirmed, v.GetCreated()) {
			continue
		}
		delivered := s.heardSince(d.id, v.GetCreated().AsTime().Add(deliveryTime), now) && (sent.GetVersion() >= v.GetVersion() || d.obstacle != "" || returned)
		if delivered {
			switch outdated, err := s.askOutdated(ctx, d, v); {
			case err == nil && outdated:
				s.answers.set(s.id, d.id, answer{outdated: true})
				return fault.New(fault.Conflict, "region %q has a copy, but has not stored version %d", sent.GetRegion(), v.GetVersion()).
					WithHint("run `supercluster secret get %[1]s` and `supercluster doctor` in that region, or remove it with `supercluster secret put %[1]s --regions LIST`", s.ref.Name)
			case err == nil:
				s.answers.set(s.id, d.id, answer{confirmed: v.GetCreated()})
			default:
				waiting := len(status.GetRotation().GetWaitingVersions()) > 0
				noLink := fault.Is(err, fault.Unavailable)
				delivered = noLink && !last.outdated && (!waiting || s.heardSince(d.id, now.Add(-recentContact), now))
			}
		}
		if !delivered {
			return fault.New(fault.Conflict, "region %q has a copy, and may not have received version %d", sent.GetRegion(), v.GetVersion()).
				WithHint("check `supercluster federation links`, or remove the region with `supercluster secret put %s --regions LIST`", s.ref.Name)
		}
	}
	return nil
}

func (s *sending) heardSince(region [16]byte, since, now time.Time) bool {
	age, known := s.cfg.Age(region)
	return known && now.Add(-age).After(since)
}

func (s *sending) askOutdated(ctx context.Context, d destination, v *pb.SecretVersion) (bool, error) {
	history := s.homes
	if d.obstacle != "" { // the region may not learn of versions, and any copy that it has left is outdated
		v, history = &pb.SecretVersion{Version: math.MaxUint64}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return s.cfg.AskOutdated(ctx, d.id, s.id.tenant, &pb.Secret{Namespace: s.ref.Namespace, Name: s.ref.Name, Status: &pb.SecretStatus{
		Version: v.GetVersion(), Versions: []*pb.SecretVersion{{Version: v.GetVersion(), Created: v.GetCreated()}}, Homes: history,
	}})
}

// Outdated reports whether a tenant has a copy of a secret from home, and that copy serves a version that
// is older than the current one of m. That includes a secret that home has taken over, and that does not
// follow it yet. If m names a mount, it reports instead whether that mount serves something else than the copy.
// The result reveals nothing else about other secrets.
func Outdated(v *registry.View, home [16]byte, tenant uint32, m *pb.Secret) bool {
	name, ok := v.TenantName(tenant)
	if !ok {
		return false
	}
	in := registry.NamespaceOf(name, m.GetNamespace())
	if m.GetVaultMount() != "" {
		return hiddenInMount(v, in, home, m)
	}
	local := counterpart(v, in, home, m)
	if local == nil {
		return false
	}
	if id := hex.EncodeToString(home[:]); local.GetStatus().GetHomeId() != id {
		var held homes
		if self, ok := v.RegionAt(state.AliasSelf); ok {
			held = homesIn(self.ID, local)
		}
		if _, theirs := held.diverge(m.GetStatus().GetHomes()); len(theirs) > 1 {
			return sameVersion(m, secretspec.Version(local, 0)) == nil
		}
		// A returning home must not revoke the credentials that its successor serves.
		return held.after(id) != nil
	}
	// A restored home uses version numbers again, so the times are compared too.
	return local.GetStatus().GetVersion() < m.GetStatus().GetVersion() || olderThan(local, m)
}

// MayBeAhead reports whether the copies of a secret may serve a version that this region has lost,
// because it has written none since it was restored. It works on a nil Runner.
func (r *Runner) MayBeAhead(m *pb.Secret) (ahead bool, err error) {
	if r == nil || len(m.GetRegions()) == 0 {
		return false, nil
	}
	err = state.Read(r.cfg.Region, func(rows state.Reader) error {
		federation, _, err := state.ReadFederation(rows)
		restored := federation.Incarnation > 1 || federation.Fence == record.FenceHealing
		ahead = restored && secretspec.Version(m, 0).GetCreated().AsTime().UnixNano() <= federation.FencedAt
		return err
	})
	return ahead, err
}
