package check

import (
	"testing"

	"supercluster/chaos/history"
)

func TestMinority(t *testing.T) {
	period := minorities([]history.Line{
		{At: 10, Type: history.Marked, Region: "dc1", Text: history.MarkMinority},
		{At: 20, Type: history.Marked, Text: history.MarkRejoining},
	})
	for _, c := range []struct {
		name, node         string
		sent, ended        int64
		outcome            history.Type
		examined, violated int
	}{
		{"answered", "dc1/n1", 11, 19, history.OK, 2, 2},
		{"not answered", "dc1/n1", 11, 19, history.Unknown, 2, 0},
		{"answered after the cut", "dc1/n1", 11, 21, history.OK, 2, 0},
		{"sent before the cut", "dc1/n1", 9, 19, history.OK, 0, 0},
		{"answered by the majority", "dc10/n1", 11, 19, history.OK, 0, 0},
	} {
		lines := []history.Line{
			{At: c.sent, Type: history.Invoke, Node: c.node},
			{At: c.ended, Type: history.Leased, Node: c.node, Lease: &history.Lease{Sent: c.sent, Outcome: c.outcome}},
		}
		r := period.check(lines, []history.Operation{{Node: c.node, Outcome: c.outcome, Invoked: c.sent, Ended: c.ended}})
		if r.Examined != c.examined || r.Violated != c.violated {
			t.Errorf("%s: %+v", c.name, r)
		}
	}
}
