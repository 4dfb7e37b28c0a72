package diagnosis

import (
	"cmp"

	pb "supercluster/api/gen/supercluster/v1"
)

// problemResults has the federation problems that are not failures.
var problemResults = map[string]Result{
	"home-disagreement": Warning, "quarantined-records": Warning, "retained-records": Warning, "shared-name": Warning,
	"no-importers": Warning, "secret-detached": Warning, "secret-restored": Warning,
	"access-unsent": Warning, "certificate-unsynced": Warning, "namespace-unshared": Warning, "retired": Warning,
	"secret-contested": Warning, "secret-rotation-paused": Warning, "secret-superseded": Warning,
}

// federationProblems reports each state that needs an operator once. advice is for those that have
// no command.
func (s *Survey) federationProblems(c *Check, advice string) {
	f, listed := s.Federation, map[string]bool{}
	for _, p := range f.GetProblems() {
		listed[p.GetCode()] = true
		next := advice
		if p.GetCommand() != "" {
			next = "next: `" + p.GetCommand() + "`"
		}
		c.Add(cmp.Or(problemResults[p.GetCode()], Failed), next, "%s (%s)", p.GetSummary(), p.GetCode())
	}
	if f.GetFence() > pb.Fence_FENCE_NONE && !listed["clone-fence"] && !listed["recovery-blocked"] {
		c.Add(Failed, advice, "the region is fenced and exports nothing: %s", f.GetFenceReason())
	}
	if len(listed) > 0 {
		return
	}
	// Servers up to release 0.3.0 list no problems.
	for _, d := range f.GetDisagreements() {
		c.Add(Warning, advice, "%s disagrees about %s: %s", d.GetRegion(), d.GetAbout(), d.GetProblem())
	}
	if f.GetQuarantined() > 0 {
		c.Add(Warning, advice, "imported records in quarantine: %d", f.GetQuarantined())
	}
}
