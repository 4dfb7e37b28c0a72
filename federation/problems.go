package federation

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/state"
)

// problemSource lists the states of one part that need an operator. It runs for each status request
// and each collection of metrics, so its cost must not grow with the number of healthy records.
type problemSource func(r state.Reader) ([]*pb.FederationProblem, error)

// problems lists the states that need an operator. The status, doctor, the metrics and the UI all
// report this list.
func (f *Federation) problems(r state.Reader) (all []*pb.FederationProblem, err error) {
	for _, source := range []problemSource{
		f.gate.Problems,
		f.healer.Problems,
		f.outageProblems,
		f.alarmProblem,
		f.adopter.Problems,
		f.adopter.MoveProblems,
		cloneProblem,
		f.sharedNameProblems,
		f.disagreementProblems,
		f.quarantineProblems,
		f.contact.problems,
		f.members.Problems,
		f.members.UncopiedProblems,
		f.placements.RemovedHomeProblems,
		f.placements.RetentionProblems,
	} {
		some, err := source(r)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	if f.cfg.Problems != nil {
		all = append(all, f.cfg.Problems()...)
	}
	return all, nil
}
