package adoption

import (
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Route returns the region that accepts the writes of a name or is about to, according to all placement
// records that have arrived. Writes can go to a new home before this region has imported its records.
// The State is not zero if the name has moved, and includes PlacementHeld if a write has to wait here.
func (a *Adopter) Route(tenant, namespace uint32, name string) (home peering.Home, err error) {
	err = a.read(Space{tenant, namespace}, func(_ state.Reader, s *space) error {
		p := s.Home(name)
		at, since := p.Home, s.own(name).stored.GetTime()
		for range 2 * len(s.regions) {
			c := s.governing(at, name)
			next := lastStep(c.stored)
			if release := c.release(); release != nil && !s.refused(release, name) {
				next = release
			}
			to := s.aliasOf(next.GetHome())
			if next.GetKind() == pb.AdoptionStep_KIND_UNSPECIFIED || next.GetTime() <= since || s.governing(to, name).by == 0 {
				break
			}
			at, since = to, next.GetTime()
		}
		home = peering.Home{Region: s.id(at), Name: a.name(s, at), Here: at == state.AliasSelf, Known: !s.regions[at-1].Removed, State: p.State}
		if at != p.Home {
			if home.State = record.PlacementTracked; home.Here {
				home.State |= record.PlacementHeld
			}
		}
		return nil
	})
	return home, err
}

// refused reports whether the target of a release has refused it.
func (s *space) refused(release *pb.AdoptionStep, name string) bool {
	return slices.ContainsFunc(s.governing(s.aliasOf(release.GetHome()), name).stored.GetMove().GetRefused(), func(a *pb.MoveAttempt) bool {
		return a.GetNumber() == release.GetTime()
	})
}

// stalled reports whether the target of a release is silent, or should have answered by now.
func (a *Adopter) stalled(release *pb.AdoptionStep) bool {
	return a.silence(regionID(release.GetHome())) >= silence || a.cfg.Here.Now().Sub(time.Unix(0, release.GetTime())) > 2*acceptWithin
}

// MoveProblems lists the placements that this region has released to a target which has not answered.
func (a *Adopter) MoveProblems(r state.Reader) (all []*pb.FederationProblem, err error) {
	err = state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
		for _, p := range ns.Placements {
			if !p.State.Has(record.PlacementHeld) {
				continue
			}
			s, err := readSpace(r, Space{tenant, namespace})
			if err != nil {
				return err
			}
			release := s.own(p.Prefix).release()
			if to := regionID(release.GetHome()); release != nil && a.stalled(release) {
				name := a.cfg.Peers.Name(to)
				all = append(all, &pb.FederationProblem{
					Code: "move-stalled", Region: name, Command: fmt.Sprintf("supercluster region adopt %x", to),
					Summary: fmt.Sprintf("%s accepts no writes, because its move to region %s has not finished; run the command here if that region is lost", s.describe(p.Prefix), name),
				})
			}
		}
		return nil
	})
	return all, err
}
