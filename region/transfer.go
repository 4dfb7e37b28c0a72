package region

import (
	"context"
	"slices"

	"supercluster/region/roster"
)

// TransferLeadership offers this node's leadership to those candidates that are up-to-date voters with
// enough disk space. It does not try if there is none, if this node is not the leader, or during a
// membership change.
func (r *Region) TransferLeadership(ctx context.Context, candidates []string) (tried bool, err error) {
	p := r.parts.Load()
	if leads, _ := r.Leads(); p == nil || !leads {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout().Extend(dutyTimeout, 3))
	defer cancel()
	err = r.members.edit(ctx, p, func(d *draft) error { // no membership change starts meanwhile
		if d.observed || d.Changing() {
			return nil
		}
		voters := slices.DeleteFunc(d.Voters(), func(m roster.Member) bool {
			return m.Name == r.cfg.Node || !slices.Contains(candidates, m.Name)
		})
		reports := r.members.reports(ctx, voters)
		voters = slices.DeleteFunc(voters, func(m roster.Member) bool { return !reports[m.Replica].UpToDate || reports[m.Replica].LowDisk })
		if tried = len(voters) > 0; !tried {
			return nil
		}
		return p.node.HandOverTo(ctx, voters)
	})
	return tried, err
}
