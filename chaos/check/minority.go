package check

import (
	"slices"
	"strings"

	"supercluster/chaos/history"
)

// minority is a period in which a region reached no majority of its group.
type minority struct {
	region      string
	from, until int64
}

type minorityPeriods []minority

func minorities(lines []history.Line) (all minorityPeriods) {
	for i := range lines {
		switch l := &lines[i]; {
		case l.Type == history.Marked && l.Text == history.MarkMinority:
			all = append(all, minority{l.Region, l.At, history.Never})
		case l.Type == history.Marked && l.Text == history.MarkRejoining && len(all) > 0:
			all[len(all)-1].until = l.At
		}
	}
	return all
}

// cover reports whether a node was in a minority for the whole time between two moments.
func (all minorityPeriods) cover(node string, from, until int64) bool {
	return slices.ContainsFunc(all, func(m minority) bool {
		return strings.HasPrefix(node, m.region+"/") && m.from < from && until < m.until
	})
}

// check requires that a minority answers no write, linearizable read or call of a lease holder that was sent to it.
func (all minorityPeriods) check(lines []history.Line, ops []history.Operation) Result {
	r := Result{Name: "minority"}
	for i := range lines {
		l := &lines[i]
		if l.Type == history.Invoke && all.cover(l.Node, l.At, l.At) || l.Lease != nil && all.cover(l.Node, l.Lease.Sent, l.Lease.Sent) {
			r.Examined++
		}
		if l.Lease != nil && l.Lease.Outcome != history.Unknown && all.cover(l.Node, l.Lease.Sent, l.At) {
			r.violated("%s answered %s of lease %x without a majority", l.Node, l.Lease.Call, l.Lease.ID)
		}
	}
	for i := range ops {
		if op := &ops[i]; op.Outcome == history.OK && all.cover(op.Node, op.Invoked, op.Ended) {
			r.violated("%s answered operation %d without a majority: %s", op.Node, op.ID, describe(&op.Call, &op.Answer))
		}
	}
	return r.decide()
}
