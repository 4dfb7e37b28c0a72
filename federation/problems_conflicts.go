package federation

import (
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

func cloneProblem(r state.Reader) ([]*pb.FederationProblem, error) {
	row, _, err := state.ReadFederation(r)
	if err != nil || row.Fence != record.FenceClone {
		return nil, err
	}
	return []*pb.FederationProblem{{
		Code: "clone-fence", Command: "supercluster region unfence",
		Summary: fmt.Sprintf("the region is fenced and exports nothing, because another copy of it is running: %s. Stop that copy first", row.Reason),
	}}, nil
}

func (f *Federation) sharedNameProblems(state.Reader) (all []*pb.FederationProblem, _ error) {
	for _, d := range f.peers.SharedNames() {
		all = append(all, &pb.FederationProblem{
			Code: "shared-name", Region: d.GetRegion(), Summary: d.GetRegion() + ": " + d.GetProblem(), Command: "supercluster region rename NAME",
		})
	}
	return all, nil
}

func (f *Federation) quarantineProblems(r state.Reader) (all []*pb.FederationProblem, _ error) {
	peers, _ := f.peers.List()
	for _, p := range peers {
		imported, err := f.copyOf(r, p)
		if err != nil {
			return nil, err
		}
		if name := f.peers.Name(p.ID); imported.quarantined > 0 {
			all = append(all, &pb.FederationProblem{
				Code: "quarantined-records", Region: name, Command: "supercluster federation quarantine",
				Summary: fmt.Sprintf("imported records in quarantine: %d from region %s. They are stored, but have no effect here", imported.quarantined, name),
			})
		}
	}
	return all, nil
}
