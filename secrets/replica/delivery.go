package replica

import (
	"context"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/internal/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

const (
	// deliveryTime is how long a region must stay in contact after a version was written, for the
	// version to count as delivered. Regions do not acknowledge secrets.
	deliveryTime = 500 * time.Millisecond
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
	s.id = secretID{tenant, namespace, ref.Name}
	if s.ref, s.secret, _ = find(s.view, s.id); s.secret == nil {
		return nil, nil
	}
	return s, r.read(s.load)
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
	ctx, cancel := context.WithTimeout(ctx, deliveryWait-max(time.Since(v.GetCreated().AsTime()), 0))
	defer cancel()
	for {
		s, err := r.inspect(ref)
		if s == nil || err != nil {
			return err
		}
		if err := s.checkSendable(); err != nil {
			return err
		}
		if err := s.checkDelivered(v, time.Now()); err == nil || !lifecycle.Sleep(ctx, deliveryPoll) {
			return err
		}
	}
}

func (s *sending) checkDelivered(v *pb.SecretVersion, now time.Time) error {
	for i, d := range s.destinations {
		sent, inContact := s.secret.Message.GetStatus().GetReplicas()[i], true
		if s.cfg.Age != nil {
			age, known := s.cfg.Age(d.id)
			inContact = known && now.Add(-age).After(v.GetCreated().AsTime().Add(deliveryTime))
		}
		if sent.GetVersion() > 0 && (!inContact || sent.GetVersion() < v.GetVersion() && d.obstacle == "") {
			return fault.New(fault.Conflict, "region %q has a copy, and may not have received version %d", sent.GetRegion(), v.GetVersion()).
				WithHint("check `supercluster federation links`, or remove the region with `supercluster secret put %s --regions LIST`", s.ref.Name)
		}
	}
	return nil
}

// MayBeAhead reports whether the copies of a secret may serve a version that this region has lost,
// because it has written none since it was restored. It works on a nil Runner.
func (r *Runner) MayBeAhead(m *pb.Secret) (ahead bool, err error) {
	if r == nil || len(m.GetRegions()) == 0 {
		return false, nil
	}
	err = r.read(func(rows state.Reader) error {
		federation, _, err := state.ReadFederation(rows)
		restored := federation.Incarnation > 1 || federation.Fence == record.FenceHealing
		ahead = restored && secretspec.Version(m, 0).GetCreated().AsTime().UnixNano() <= federation.FencedAt
		return err
	})
	return ahead, err
}
