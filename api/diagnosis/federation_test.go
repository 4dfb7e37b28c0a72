package diagnosis

import (
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestFederationProblems(t *testing.T) {
	s := healthy()
	f := s.Federation
	f.Fence, f.Quarantined, f.Disagreements = pb.Fence_FENCE_HEALING, 2, []*pb.Disagreement{{Region: "us"}}
	var want []Finding
	for code, result := range map[string]Result{
		"recovery-blocked": Failed, "home-disagreement": Warning, "quarantined-records": Warning, "of-a-later-version": Failed,
	} {
		f.Problems = append(f.Problems, &pb.FederationProblem{Code: code, Summary: "100% wrong", Command: "fix it"})
		want = append(want, Finding{"peers", result, "100% wrong (" + code + ")", "next: `fix it`"})
	}
	if got := Run("peers", s.peers); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPeers_AdviceFollowsTheOutage(t *testing.T) {
	for code, want := range map[string]int{"home-down": 2, "region-taken-over": 2, "no-quorum": 1} {
		s := Survey{Federation: &pb.GetFederationResponse{
			Peers:    []*pb.Peer{{Region: &pb.Region{Name: "eu"}}},
			Problems: []*pb.FederationProblem{{Code: code, Region: "eu", Command: "remedy"}},
		}}
		found := Run("peers", s.peers)
		if len(found) != want || found[want-1].Advice != "next: `remedy`" || found[want-1].Result != Failed {
			t.Errorf("%s: got %v", code, found)
		}
	}
}
