package membership

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
	"supercluster/upgrade/floor"
)

// Every member of a tenant must leave the keys of its surviving namespaces to the group. These checks stop a join that cannot.

// checkLevel rejects a region on release 0.5.0 that has not finished its upgrade, if it would keep its own keys and locks
// in a surviving namespace.
func (m *Members) checkLevel(tenants []*tenant, doc *pb.Region, application *pb.MemberApplication) error {
	if application.GetFeatureLevel() >= floor.Level {
		return nil
	}
	for _, t := range tenants {
		for _, namespace := range sortedKeys(t.federated) {
			if m.Peers.IsGroup(idOf(t.federated[namespace].of(""))) {
				return fault.New(fault.Unsupported, "namespace %s/%s survives the loss of its region, which region %q does not support yet",
					t.name, namespace, doc.GetName()).WithHint("run `supercluster upgrade finish` in that region, and join again")
			}
		}
	}
	return nil
}

// checkSurviving fails if this region has data that would become unreachable, because a group stores its namespace.
func (p *plan) checkSurviving(t *plannedTenant) error {
	numbers, err := p.namespaces(t.tenant)
	if err != nil {
		return err
	}
	for _, namespace := range sortedKeys(t.want) {
		home := t.want[namespace].of("")
		if numbers[namespace] == 0 || findRegion(p.regions, home).GetGroup() == nil || t.federated[namespace].of("") == home {
			continue
		}
		err := p.Here.Read(func(r state.Reader) error { return state.Holdable(r, t.number, numbers[namespace]) })
		if err != nil {
			return fault.New(fault.Conflict, "namespace %s/%s survives the loss of its region, but here %v", t.name, namespace, err)
		}
	}
	return nil
}
