package recovery

import (
	"context"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/region/state"
)

const (
	remedy = "; to recover its records, create an invitation in a former peer and run `supercluster region peer accept` here, " +
		"or restore a backup; to continue without them, run `supercluster region unfence`"
	emptySummary = "this region started empty, but peers or clients know it from before, so running clients keep their state" + remedy
	// dialedSummary is for a region whose probation is over, whose dialer is unproven, or whose backup predates its first peer.
	dialedSummary = "this region has no peers, but another region connects to it as a peer, so it may have lost its data" + remedy
	// unprovenSummary is for a region that hosts the group.
	unprovenSummary = "this region started empty with an identity that is more than a day old, so it may have lost its data, and " +
		"rejects keys and config; wait for its former peers or, if it is new, join a federation or run `supercluster region unfence`"
	unfenceCommand = "supercluster region unfence"
	inviteCommand  = "supercluster region peer invite --server PEER"

	unconfirmedSummary = "this region may have started from old data: running clients have other data and keep it, and no peer " +
		"has responded; repair the links, or accept this region's data with `supercluster region unfence`"
	linksCommand = "supercluster federation links"
)

// Problems reports evidence of lost data that has not led to a fence.
func (g *Gate) Problems(r state.Reader) ([]*pb.FederationProblem, error) {
	f, err := g.factsOf(r)
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case err != nil || f.fenced || g.behind:
	case f.founding.Empty && g.cfg.HostGroup && !f.peered && len(f.founding.List) > 0:
		summary := strings.TrimSuffix(emptySummary+"; "+g.awaited(&f.founding.testimony), "; ")
		return []*pb.FederationProblem{{Code: outdated.ProblemEmpty, Summary: summary, Command: inviteCommand}}, nil
	case f.founding.Empty:
		return []*pb.FederationProblem{{Code: outdated.ProblemEmpty, Summary: emptySummary, Command: inviteCommand}}, nil
	case g.cfg.HostGroup && f.mayBeWiped():
		return []*pb.FederationProblem{{Code: outdated.ProblemEmpty, Summary: unprovenSummary, Command: unfenceCommand}}, nil
	case !f.peered && g.wasDialed():
		return []*pb.FederationProblem{{Code: outdated.ProblemEmpty, Summary: dialedSummary, Command: inviteCommand}}, nil
	case g.contradicted && !g.confirmed:
		return []*pb.FederationProblem{{Code: outdated.ProblemUnconfirmed, Summary: unconfirmedSummary, Command: linksCommand}}, nil
	}
	return nil, err
}

// Accept declares the data of a region without a fence to be current. It reports whether that was in doubt.
func (g *Gate) Accept(ctx context.Context) (bool, error) {
	switch f, err := g.read(); {
	case err != nil || f.fenced:
		return false, err
	case f.mayBeWiped() || !f.peered && g.wasDialed():
		g.dialed.Store(0)
		return true, g.edit(ctx, func(f *founding, _ bool) bool {
			*f = founding{Accepted: true}
			return g.cfg.History != nil
		})
	case g.is(outdated.Unconfirmed):
		return true, g.announce(ctx, accepted)
	}
	return false, nil
}

// TookOver accepts the data of a region in which an operator has taken over another. A proxy that differs afterwards has
// missed a later change. If a client has already shown other data, the decision is left to Accept.
func (g *Gate) TookOver() { g.update(func() { g.confirmed = g.confirmed || !g.contradicted }) }
