//go:build integration

package discovery

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
)

func (n *node) awaitNoProblem(name string) {
	n.Helper()
	wait.For(n, 30*time.Second, "no problem", func() bool {
		s := n.runner.term.Load().worker(refTo(home, name)).status(time.Now())
		return s.GetState() == stateFollowing && s.GetProblemCount() == 0
	})
}

func TestStatus_NamesWhatIsRefusedHeldOrUnmatched(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	n.put("old", "")
	n.awaitStatus("old", stateFollowing, "has no instances to import")
	s.add("web", 0, 2)
	s.add("db", 0, 1)
	n.awaitNoProblem("old")

	n.put("old", `services: ["web", "d*", "wbe", "x*"]`)
	n.awaitStatus("old", stateFollowing, "problem_count:2 ", "services/wbe", "services/x*")
	s.add("wbe", 0, 1)
	n.awaitStatus("old", stateFollowing, "problem_count:1 ", "services/x*")

	n.put("old", `consul {register: "*"}`)
	n.register(&pb.Instance{Service: "forbidden", Id: "a", Address: "10.1.1.1", Port: 1})
	n.register(&pb.Instance{Service: "shop", Id: "a", Address: "10.1.1.1", Port: 1})
	n.awaitStatus("old", stateFollowing, "registered:1 ", "problem_count:1 ", "service/forbidden", "permission denied")
	n.do(registry.DeregisterOp(n.views.View(), home.Service("forbidden").Instance("a"), write()))
	n.awaitNoProblem("old")

	s.wipe()
	n.awaitStatus("old", stateHolding, "problem_count:3 ", "service/web", "holds 2 of its 2 ", "service/db")
	s.add("web", 0, 1)
	n.awaitStatus("old", stateHolding, "holds 1 of its 2 ")
	_, err := n.confirm("old")
	n.check(err)
	n.awaitNoProblem("old")
}

func TestStatus_FiguresBelongToTheResource(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	n.put("old", `consul {register: "web"}`)
	n.awaitStatus("old", stateFollowing)
	s.setDown(true)
	n.put("old", `consul {register: "db"}`)
	n.awaitStatus("old", stateFailing, "refused", "last_contact", "errors:")
	n.runner.term.Load().worker(refTo(home, "old")).errors.Add(100)
	n.put("old", `paused: true consul {register: "db"}`)
	n.awaitStatus("old", statePaused, "last_contact", "errors:")

	// The worker outlives the resource, because it cannot unregister.
	n.delete("old")
	n.put("old", "paused: true")
	wait.For(n, 30*time.Second, "the figures to be reset", func() bool {
		status := n.runner.term.Load().worker(refTo(home, "old")).status(time.Now())
		return status.GetState() == statePaused && status.GetErrors() < 100 && status.GetLastContact() == nil
	})
}
