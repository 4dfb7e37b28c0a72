package group

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestNamedError(t *testing.T) {
	id := strings.Repeat("0a", 16)
	cause := fault.New(fault.Conflict, "n1@%s and n2@%[1]s must recover first; see /data/group/%[1]s", id)
	err := namedError(fault.Wrap(fault.Unavailable, cause, "region %s cannot join", id), func(string) string { return "eu" })
	want := fmt.Sprintf("region eu cannot join: n1@eu and n2@eu must recover first; see /data/group/%s", id)
	if !fault.Is(err, fault.Unavailable) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestNamingHandler(t *testing.T) {
	var out strings.Builder
	log, node := slog.New(namingHandler{slog.NewTextHandler(&out, nil), func(string) string { return "eu" }}), "n1@"+strings.Repeat("0a", 16)
	log.With("part", "group").Warn("lost", "node", node, "error", fmt.Errorf("%s is away", node), "replica", 3)
	if want := `part=group node=n1@eu error="n1@eu is away" replica=3`; !strings.Contains(out.String(), want) {
		t.Errorf("got %s, want %s", &out, want)
	}
}

func TestAddressToGroup_ChangesSharedProblemsOnce(t *testing.T) {
	shared := []*pb.FederationProblem{{Command: "supercluster region unfence --dry-run"}}
	got := addressToGroup(&pb.GetFederationResponse{Problems: shared, Recovery: &pb.Recovery{Obstacles: shared}})
	for _, p := range append(got.GetProblems(), got.GetRecovery().GetObstacles()...) {
		if p.GetCommand() != "supercluster region unfence --group --dry-run" {
			t.Errorf("the command is %q", p.GetCommand())
		}
	}
}
