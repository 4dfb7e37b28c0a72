package adoption

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// The values of HomeChange.state.
const (
	changeDone       = "done"
	changeInProgress = "in-progress"
	changeStalled    = "stalled"
)

var changeKinds = map[pb.AdoptionStep_Kind]string{
	pb.AdoptionStep_KIND_UNSPECIFIED: "adoption",
	pb.AdoptionStep_KIND_MOVE:        "move",
	pb.AdoptionStep_KIND_MAJORITY:    "takeover",
	pb.AdoptionStep_KIND_FORCED:      "forced-takeover",
}

// HomeChanges returns the last change of the home of each given placement, and the move that its home has
// begun. tenants has the names of the tenants by their numbers.
func (a *Adopter) HomeChanges(tenants map[uint32]string, placements []*pb.Placement) (all []*pb.HomeChange, err error) {
	if len(placements) == 0 {
		return nil, nil
	}
	wanted := map[[2]string][]*pb.Placement{}
	for _, p := range placements {
		in := [2]string{p.GetTenant(), p.GetNamespace()}
		wanted[in] = append(wanted[in], p)
	}
	err = a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
			some := wanted[[2]string{tenants[tenant], ns.Namespace}]
			if len(some) == 0 {
				return nil
			}
			s, err := readSpace(r, Space{tenant, namespace})
			if err != nil {
				return err
			}
			for _, p := range some {
				all = append(all, a.changesOf(s, p)...)
			}
			return nil
		})
	})
	return all, err
}

func (a *Adopter) changesOf(s *space, p *pb.Placement) (all []*pb.HomeChange) {
	add := func(step *pb.AdoptionStep, progress string) {
		all = append(all, &pb.HomeChange{
			Tenant: p.GetTenant(), Namespace: p.GetNamespace(), Prefix: p.GetPrefix(),
			From: a.cfg.Peers.Name(regionID(step.GetFrom())), To: a.cfg.Peers.Name(regionID(step.GetHome())),
			Kind: changeKinds[step.GetKind()], State: progress, Time: timestamppb.New(time.Unix(0, step.GetTime())), Principal: step.GetPrincipal(),
		})
	}
	home, stored := s.Home(p.GetPrefix()).Home, s.history(p.GetPrefix())
	if len(stored.GetFrom()) > 0 {
		id, progress := s.id(home), changeDone
		if home == state.AliasSelf && stored.GetIncarnation() == 0 {
			progress = changeInProgress
		}
		steps := normalize.AdoptionSteps(stored, id)
		add(steps[len(steps)-1], progress)
	}
	switch release := s.governing(home, p.GetPrefix()).release(); {
	case release.GetTime() <= stored.GetTime() || s.refused(release, p.GetPrefix()):
	case a.stalled(release):
		add(release, changeStalled)
	default:
		add(release, changeInProgress)
	}
	return all
}
