package group

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/roster"
)

// Measure registers the metrics of the group. They have no samples while no namespace of this region is in one.
func (h *Host) Measure(m metric.Meter) (failed error) {
	var all []metric.Observable
	gauge := func(name, description string) metric.Int64ObservableGauge {
		g, err := m.Int64ObservableGauge(name, metric.WithDescription(description))
		all, failed = append(all, g), errors.Join(failed, err)
		return g
	}
	consent := gauge("supercluster.group.hosting", "1 if this server of a member region of the group has `federation.host-group`.")
	available := gauge("supercluster.group.available", "1 if this server's replica of the group is in contact with a leader.")
	survives := gauge("supercluster.group.survives_loss", "1 if the group would keep its majority after the loss of any one region.")
	leader := gauge("supercluster.group.leader", "1 if this server leads the group.")
	voters := gauge("supercluster.group.voters", "Voters of the group, by member region.")
	alive := gauge("supercluster.group.voters_alive", "Voters of the group that this server hears, by member region.")
	if failed != nil {
		return failed
	}
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		if doc := h.chosen(); doc == nil || !h.inUse(doc) {
			return nil
		}
		status, leads := h.Status(), false
		if r := h.replica.Load(); r != nil {
			leads = r.store.Leader() == roster.InZone(h.cfg.Node, h.self)
		}
		o.ObserveInt64(consent, oneIf(h.cfg.Consent))
		o.ObserveInt64(available, oneIf(status.GetAvailable()))
		o.ObserveInt64(survives, oneIf(status.GetSurvivesLoss()))
		o.ObserveInt64(leader, oneIf(leads))
		for _, member := range status.GetMembers() {
			total, heard := countVoters(member)
			labels := metric.WithAttributes(attribute.String("member", member.GetRegion()))
			o.ObserveInt64(voters, total, labels)
			o.ObserveInt64(alive, heard, labels)
		}
		return nil
	}, all...)
	return err
}

func countVoters(m *pb.GroupMember) (total, alive int64) {
	for _, r := range m.GetReplicas() {
		if r.GetRole() == string(roster.Voter) {
			total, alive = total+1, alive+oneIf(r.GetAlive())
		}
	}
	return total, alive
}

func oneIf(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
