package reach

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// metrics are a counter of state changes of other regions, and gauges of the current state.
type metrics struct {
	turns  metric.Int64Counter
	gauges metric.Registration
}

func newMetrics(m metric.Meter, r *Monitor) (*metrics, error) {
	turns, err := m.Int64Counter("supercluster.federation.region.turns",
		metric.WithDescription("Times a region became up, suspect, frozen or away, by region and state."))
	if err != nil {
		return nil, err
	}
	gauges, err := reachGauges(m, r)
	return &metrics{turns, gauges}, err
}

// stop unregisters the gauges. It ignores errors, since the meter may already be closed at shutdown.
func (x *metrics) stop() { _ = x.gauges.Unregister() }

func reachGauges(m metric.Meter, r *Monitor) (metric.Registration, error) {
	state, err := m.Int64ObservableGauge("supercluster.federation.region.state",
		metric.WithDescription("State of a region: 0 if up, 1 if suspect or frozen, 2 if away (ranked after all other regions)."))
	if err != nil {
		return nil, err
	}
	frozen, err := m.Int64ObservableGauge("supercluster.federation.region.frozen",
		metric.WithDescription("1 if the health of a region's instances is not updated, so that it ranks after regions with current health."))
	if err != nil {
		return nil, err
	}
	island, err := m.Int64ObservableGauge("supercluster.federation.island",
		metric.WithDescription("1 if this region cannot reach any other region and keeps its copies of their data unchanged."))
	if err != nil {
		return nil, err
	}
	trip, err := m.Float64ObservableGauge("supercluster.federation.region.round_trip", metric.WithUnit("s"),
		metric.WithDescription("Round-trip time to the probe listeners of a region: the minimum of the recent samples."))
	if err != nil {
		return nil, err
	}
	cost, err := m.Float64ObservableGauge("supercluster.federation.region.cost", metric.WithUnit("s"),
		metric.WithDescription("Cost by which regions are ordered: the round-trip time, or a value set by an operator."))
	if err != nil {
		return nil, err
	}
	clock, err := m.Float64ObservableGauge("supercluster.federation.clock_offset", metric.WithUnit("s"),
		metric.WithDescription("Clock offset of another region from this region, or of a node of this region from the leader. Positive is ahead, negative is behind."))
	if err != nil {
		return nil, err
	}
	return m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		now := r.Message()
		o.ObserveInt64(island, oneIf(now.GetIsland()))
		for _, g := range now.GetRegions() {
			at := metric.WithAttributes(attribute.String("region", g.GetRegion()))
			o.ObserveInt64(state, int64(stateOf(g.GetState())), at)
			o.ObserveInt64(frozen, oneIf(g.GetFrozen()), at)
			if g.GetRoundTrip() != nil {
				o.ObserveFloat64(trip, g.GetRoundTrip().AsDuration().Seconds(), at)
			}
			if g.GetCost() != nil {
				o.ObserveFloat64(cost, g.GetCost().AsDuration().Seconds(), at)
			}
			if g.GetClockOffset() != nil {
				o.ObserveFloat64(clock, g.GetClockOffset().AsDuration().Seconds(), at)
			}
		}
		for _, n := range now.GetNodes() {
			o.ObserveFloat64(clock, n.GetOffset().AsDuration().Seconds(), metric.WithAttributes(attribute.String("node", n.GetNode())))
		}
		return nil
	}, state, frozen, island, trip, cost, clock)
}

func oneIf(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// met creates the counters of a region with 0: Prometheus sees no increase in a counter that appears with 1.
func (x *metrics) met(region string) {
	for _, s := range []string{"up", "suspect", "frozen", "away"} {
		x.turns.Add(context.Background(), 0, turnOf(region, s))
	}
}

// turned counts a change of a region's state.
func (x *metrics) turned(region, s string) {
	x.turns.Add(context.Background(), 1, turnOf(region, s))
}

func turnOf(region, s string) metric.MeasurementOption {
	return metric.WithAttributes(attribute.String("region", region), attribute.String("state", s))
}
