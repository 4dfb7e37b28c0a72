package federation

import (
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/internal/outage"
	"supercluster/federation/link"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
)

// lacksQuorum reports whether this node cannot commit, in a region that has peers.
func (f *Federation) lacksQuorum() bool {
	peers, _ := f.peers.List()
	switch {
	case len(peers) == 0:
		return false
	case f.cfg.CanCommit != nil:
		return !f.cfg.CanCommit()
	}
	return f.here.Store.Leader() == ""
}

// observed returns what the leader knows about a peer.
func (f *Federation) observed(all *pb.Reachability, peer [16]byte) outage.Peer {
	refusal := f.contact.handshakeError(peer)
	p := outage.Peer{Rejects: link.RejectedByPeer(refusal), Others: len(all.GetRegions()) - 1, Island: all.GetIsland()}
	p.Untrusted = refusal != nil && !p.Rejects
	p.TooOld = f.contact.releaseError(peer) != nil
	if at := slices.IndexFunc(all.GetRegions(), func(r *pb.RegionReach) bool { return r.GetRegionId() == idText(peer) }); at >= 0 {
		p.RegionReach = all.GetRegions()[at]
	}
	return p
}

// outageProblems is a problemSource. Only a working leader can tell whether the fault is with a peer.
func (f *Federation) outageProblems(r state.Reader) (all []*pb.FederationProblem, _ error) {
	if f.lacksQuorum() {
		return append(all, outage.NoQuorum(f.peers.Name(f.here.Identity.RegionID))), nil
	}
	if leads, _ := f.here.Store.Leads(); !leads || f.Removed() {
		return nil, nil
	}
	peers, _ := f.peers.Locations()
	reachability := f.reach.Message()
	for _, peer := range peers {
		_, retired, err := state.Get(r, peering.RetirementKey(peer.ID), 0)
		if err != nil {
			return nil, err
		}
		home, successor, err := f.standingIfSilent(r, peer)
		if err != nil {
			return nil, err
		}
		if problem := f.observed(reachability, peer.ID).Problem(home, successor); problem != nil && !retired {
			all = append(all, problem)
		}
	}
	return all, nil
}

// alarmProblem is a problemSource.
func (f *Federation) alarmProblem(r state.Reader) ([]*pb.FederationProblem, error) {
	if !f.isBehind() {
		return nil, nil
	}
	if raised, err := hasAlarm(r); err != nil || !raised {
		return nil, err
	}
	return []*pb.FederationProblem{{
		Code: "imports-blocked", Command: "supercluster status",
		Summary: "a disk alarm keeps the changes of other regions out, including new denies; free space on the node that has raised it",
	}}, nil
}

// silentFor is Silence, counted from the start of this node for a region that it has not heard.
func (f *Federation) silentFor(region [16]byte) time.Duration {
	if silence, heard := f.Silence(region); heard {
		return silence
	}
	return time.Duration(f.progress.Ages.Stamp())
}

// standingIfSilent is Adopter.Standing for a silent peer. It reads nothing for the others.
func (f *Federation) standingIfSilent(r state.Reader, peer *peering.Peer) (home bool, successor string, err error) {
	if f.silentFor(peer.ID) < outage.LostAfter {
		return false, "", nil
	}
	return f.adopter.Standing(r, peer)
}

// withoutTakenOver lists disagreements, except those with silent regions that were taken over. Their last
// placements are only outdated.
func withoutTakenOver[T interface{ GetRegion() string }](f *Federation, r state.Reader, list func(state.Reader) ([]T, error)) ([]T, error) {
	all, err := list(r)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	peers, _ := f.peers.List()
	for _, peer := range peers {
		_, successor, err := f.standingIfSilent(r, peer)
		if err != nil {
			return nil, err
		}
		if successor != "" {
			all = slices.DeleteFunc(all, func(d T) bool { return d.GetRegion() == f.peers.Name(peer.ID) })
		}
	}
	return all, nil
}

func (f *Federation) disagreementProblems(r state.Reader) ([]*pb.FederationProblem, error) {
	return withoutTakenOver(f, r, f.placements.DisagreementProblems)
}

// withRemedy extends the hint of an error that an outage can cause. remedy returns "" if there is no outage.
func withRemedy(err error, remedy func() string) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Unavailable && e.Kind != fault.OutcomeUnknown && e.Kind != fault.Deadline {
		return err
	}
	text := remedy()
	if text == "" {
		return err
	}
	explained := *e
	explained.Hint = strings.TrimPrefix(e.Hint+"; "+text, "; ")
	return &explained
}

// explainPeer adds the outage of a peer, if any, to the error of a call that was forwarded to it.
func (f *Federation) explainPeer(peer [16]byte, err error) error {
	return withRemedy(err, func() (text string) {
		if p := f.observed(f.reach.Message(), peer); p.Down() && !f.lacksQuorum() {
			text, _ = p.Explain()
		}
		return text
	})
}

// ExplainWrite adds the next command to the error of a write, if this node cannot commit.
func (h Homes) ExplainWrite(err error) error {
	return withRemedy(err, func() string {
		if !h.f.lacksQuorum() {
			return ""
		}
		return outage.QuorumRemedy(h.f.peers.Name(h.f.here.Identity.RegionID))
	})
}
