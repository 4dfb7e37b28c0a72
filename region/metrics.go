package region

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/roster"
)

// measure makes the metrics that tell whether the region is in trouble.
func (r *Region) measure(m metric.Meter) error {
	if m == nil {
		return nil
	}
	leaderless, err := m.Float64ObservableGauge("supercluster.region.leaderless", metric.WithUnit("s"),
		metric.WithDescription("Time for which this node has had no leader; 0 while it has a leader."))
	var errs [8]error
	errs[0] = err
	gauge := func(i int, name, unit, what string) (g metric.Int64ObservableGauge) {
		g, errs[i] = m.Int64ObservableGauge("supercluster.region."+name, metric.WithUnit(unit), metric.WithDescription(what))
		return g
	}
	up := gauge(1, "node_up", "", "1 if this node is in contact with another node of the region, 0 after 2 s without contact. By name of the other node; voting=no if either node is not a voter.")
	full := gauge(2, "no_space", "", "1 if the region rejects writes that add data because one of its nodes is low on disk space. Deletes still work.")
	free := gauge(3, "disk.free", "By", "Free bytes on this node's data disk.")
	reserve := gauge(4, "disk.reserve", "By", "Bytes that must stay free on the data disk. Below this, the region rejects writes that add data.")
	level := gauge(5, "feature_level", "", "Feature level of the region. It increases when every node supports a higher level and never decreases.")
	version := gauge(6, "version_level", "", "Highest feature level that this node's version supports. The region's level is lower until all nodes are upgraded.")
	members := gauge(7, "members", "", "Members of the region by role: voter, joining, standby, replica, leaving.")
	for _, err := range errs {
		if err != nil {
			return fault.Wrap(fault.Internal, err, "cannot create the region metrics")
		}
	}
	_, err = m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		p := r.parts.Load()
		if p == nil {
			return nil
		}
		o.ObserveFloat64(leaderless, p.node.Leaderless().Seconds())
		for _, other := range p.folder.Roster().Current() {
			labels := []attribute.KeyValue{attribute.String("node", other.Name)}
			if other.Role != roster.Voter || p.self().Role != roster.Voter {
				labels = append(labels, attribute.String("voting", "no"))
			}
			if other.Name != r.cfg.Node {
				o.ObserveInt64(up, one(r.hears(other.Name)), metric.WithAttributes(labels...))
			}
		}
		roles := map[roster.Role]int64{roster.Voter: 0, roster.Joining: 0, roster.Standby: 0, roster.Leaving: 0}
		for _, member := range p.folder.Roster().Members {
			roles[member.Shown()]++
		}
		for role, n := range roles {
			o.ObserveInt64(members, n, metric.WithAttributes(attribute.String("role", string(role))))
		}
		o.ObserveInt64(version, int64(r.level))
		if sum, err := p.store.Summary(); err == nil {
			o.ObserveInt64(level, int64(levelOf(&sum)))
			raised := false
			for _, a := range sum.Alarms {
				raised = raised || a.Kind == record.AlarmNoSpace
			}
			o.ObserveInt64(full, one(raised))
		}
		if disk, err := p.disk(); err == nil {
			o.ObserveInt64(free, int64(disk.Free))
			o.ObserveInt64(reserve, int64(disk.Reserve))
		}
		return nil
	}, leaderless, up, full, free, reserve, level, version, members)
	return errors.Join(err, r.leases.Measure(m), r.measureElections(m))
}

// hears reports whether a node gave a sign of life lately.
func (r *Region) hears(name string) bool {
	ago, ok := r.wire.LastHeard(name)
	return ok && ago < r.wire.DeadAfter()
}

func one(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
