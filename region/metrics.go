package region

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/region/roster"
)

// measure makes the metrics that tell whether the region is in trouble.
func (r *Region) measure(m metric.Meter) error {
	if m == nil {
		return nil
	}
	leaderless, err := m.Float64ObservableGauge("supercluster.region.leaderless", metric.WithUnit("s"),
		metric.WithDescription("For how long this node has known no leader; 0 while it knows one."))
	var errs [8]error
	errs[0] = err
	gauge := func(i int, name, unit, what string) (g metric.Int64ObservableGauge) {
		g, errs[i] = m.Int64ObservableGauge("supercluster.region."+name, metric.WithUnit(unit), metric.WithDescription(what))
		return g
	}
	up := gauge(1, "node_up", "", "1: this node hears another node of the region; 0: it has not for 2 s. By the name of the other one; with voting=no if either has no vote.")
	full := gauge(2, "no_space", "", "1: the region refuses growth, since the disk of one of its nodes is low; deletes work.")
	free := gauge(3, "disk.free", "By", "Free bytes of the disk with this node's data.")
	reserve := gauge(4, "disk.reserve", "By", "Bytes of that disk that must stay free; with less the region refuses growth.")
	level := gauge(5, "feature_level", "", "The feature level of the region. It rises when every node can do more, and never falls.")
	version := gauge(6, "version_level", "", "The highest feature level that the version of this node can do. The region has less until all its nodes are upgraded.")
	members := gauge(7, "members", "", "Members of the region by role: voter, joining, standby, leaving.")
	for _, err := range errs {
		if err != nil {
			return fault.Wrap(fault.Internal, err, "the metrics of the region can not be made")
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
	return err
}

// hears reports whether a node gave a sign of life lately.
func (r *Region) hears(name string) bool {
	ago, ok := r.wire.LastHeard(name)
	return ok && ago < wireDead
}

func one(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
