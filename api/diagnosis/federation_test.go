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
	if got := Run("peers", s.peers); len(got) != 3 {
		t.Errorf("a server that lists no problems: %v", got)
	}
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
