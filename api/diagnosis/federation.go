package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// problemResults has the federation problems that are not failures.
var problemResults = map[string]Result{
	"home-disagreement": Warning, "quarantined-records": Warning, "retained-records": Warning, "shared-name": Warning,
	"no-importers": Warning, "secret-detached": Warning, "secret-restored": Warning,
	"access-unsent": Warning, "certificate-unsynced": Warning, "namespace-unshared": Warning, "retired": Warning,
	"peer-down": Warning, "link-down": Warning, "region-taken-over": Warning,
	"secret-contested": Warning, "secret-rotation-paused": Warning, "secret-superseded": Warning,
	"survival-degraded": Warning, "survival-waiting": Warning, "survival-sealed": Warning,
}

// federationProblems reports each state that needs an operator once. advice is for those that have
// no command.
func (s *Survey) federationProblems(c *Check, advice string) {
	f, listed := s.Federation, map[string]bool{}
	for _, p := range f.GetProblems() {
		listed[p.GetCode()] = true
		if !strings.HasPrefix(p.GetCode(), groupProblemPrefix) {
			addProblem(c, p, advice)
		}
	}
	if f.GetFence() > pb.Fence_FENCE_NONE && !listed["clone-fence"] && !listed["recovery-blocked"] {
		c.Add(Failed, advice, "the region is fenced and exports nothing: %s", f.GetFenceReason())
	}
}

func addProblem(c *Check, p *pb.FederationProblem, advice string) {
	if p.GetCommand() != "" {
		advice = "next: `" + p.GetCommand() + "`"
	}
	c.Add(cmp.Or(problemResults[p.GetCode()], Failed), advice, "%s (%s)", p.GetSummary(), p.GetCode())
}

// outageCodes are the problems that explain why a peer is silent or its link is down.
var outageCodes = []string{"home-down", "peer-down", "link-down", "region-taken-over", "peer-rejects", "peer-keys", "peer-too-old"}

// adviceFor returns the next command for a peer whose outage the server has explained, or else fallback.
func (s *Survey) adviceFor(region, fallback string) string {
	for _, p := range s.Federation.GetProblems() {
		if p.GetRegion() == region && slices.Contains(outageCodes, p.GetCode()) {
			return "next: `" + p.GetCommand() + "`"
		}
	}
	return fallback
}

// lacksQuorum reports whether the surveyed node cannot commit. All its peers then seem silent.
func (s *Survey) lacksQuorum() bool {
	return slices.ContainsFunc(s.Federation.GetProblems(), func(p *pb.FederationProblem) bool { return p.GetCode() == "no-quorum" })
}
