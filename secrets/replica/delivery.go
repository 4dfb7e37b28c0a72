package replica

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// CheckDelivery returns an error if a region may keep serving its copy of a secret, because this region
// would not send it a new version. It works on a nil Runner.
func (r *Runner) CheckDelivery(ref registry.Ref) error {
	if r == nil {
		return nil
	}
	s := &sending{Runner: r, view: r.cfg.Views.View()}
	tenant, namespace, _ := s.view.NamespaceIDs(ref.Tenant, ref.Namespace)
	s.id = secretID{tenant, namespace, ref.Name}
	if s.ref, s.secret, _ = find(s.view, s.id); s.secret == nil {
		return nil
	}
	if err := r.read(s.load); err != nil {
		return err
	}
	m := s.secret.Message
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
	for _, sent := range m.GetStatus().GetReplicas() {
		switch _, isPeer := s.view.RegionNamed(sent.GetRegionId()); {
		case sent.GetVersion() == 0:
		case !isPeer:
			return fault.New(fault.Conflict, "region %q has a copy of the secret, but is no longer a peer", sent.GetRegion()).
				WithHint("peer with it again, or remove it with `supercluster secret put %s --regions LIST`", ref.Name)
		case strings.HasPrefix(sent.GetError(), cannotSend):
			return fault.New(fault.Conflict, "region %q has a copy, but %s", sent.GetRegion(), sent.GetError()).
				WithHint("fix the cause, or remove the region with `supercluster secret put %s --regions LIST`", ref.Name)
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
		ahead = federation.Incarnation > 1 && secretspec.Version(m, 0).GetCreated().AsTime().UnixNano() <= federation.FencedAt
		return err
	})
	return ahead, err
}
