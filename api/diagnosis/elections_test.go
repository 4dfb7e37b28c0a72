package diagnosis

import (
	"fmt"
	"strings"
	"testing"
)

func TestElections(t *testing.T) {
	node := func(timeout, trip, elections float64) string {
		return fmt.Sprintf("%s %v\n%s %v\n%s %v\n", electionTimeout, timeout, roundTrip, trip, recentElections, elections)
	}
	const earlierRelease = "process_open_fds 9\n"
	for _, c := range []struct {
		first, others string
		result        Result
		text          string
	}{
		{node(2, 0.21, 2), node(2, 0.2, 0), OK, "is 2s; round trips take up to 210ms"},
		{node(2, 0, 0), "", OK, "is 2s"},
		{node(0.2, 0, 0), earlierRelease, OK, "is 200ms"},
		{node(0.2, 0.001, 0), node(0.2, 0.14, 0), Warning, "set raft.election-timeout to 1.5s"},
		{node(2, 0, 3), node(2, 0, 0), Warning, "set raft.election-timeout to 4s"},
		{node(2, 0, 0), node(1, 0, 0), Warning, "n1 2s, n2 1s"},
		{node(2, 0, 0), earlierRelease, Warning, "n1 2s, n2 200ms"},
	} {
		s := healthy()
		s.Nodes[0].Metrics, s.Nodes[1].Metrics, s.Nodes[2].Metrics = c.first, c.others, c.others
		if got := Run("elections", s.elections); len(got) != 1 || got[0].Result != c.result || !strings.Contains(fmt.Sprint(got), c.text) {
			t.Errorf("got %v, want %s with %q", got, c.result, c.text)
		}
	}
}
