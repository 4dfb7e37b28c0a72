package region

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/election"
)

// ElectionTimeout returns how long this node waits for a silent leader at least. It starts an election within twice that time.
func (r *Region) ElectionTimeout() time.Duration { return r.timeout().Duration() }

func (r *Region) timeout() election.Timeout { return election.Timeout(r.cfg.ElectionTimeout) }

// measureElections creates the metrics that show whether the election timeout suits the network.
func (r *Region) measureElections(m metric.Meter) error {
	timeout, timeoutErr := m.Float64ObservableGauge("supercluster.region.election_timeout", metric.WithUnit("s"),
		metric.WithDescription("The setting raft.election-timeout of this node."))
	trips, tripsErr := m.Float64ObservableGauge("supercluster.region.round_trip", metric.WithUnit("s"),
		metric.WithDescription("Round trip to the most distant voter that this node reaches, as the minimum of 5 s; 0 if there is none."))
	recent, err := m.Int64ObservableGauge("supercluster.region.recent_elections",
		metric.WithDescription("Elections that this node has seen in the last 10 minutes, without transfers of leadership."))
	if err := errors.Join(timeoutErr, tripsErr, err); err != nil {
		return err
	}
	_, err = m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		o.ObserveFloat64(timeout, r.ElectionTimeout().Seconds())
		if p := r.parts.Load(); p != nil {
			o.ObserveInt64(recent, int64(p.node.RecentElections()))
			o.ObserveFloat64(trips, r.longestRoundTrip(p).Seconds())
		}
		return nil
	}, timeout, trips, recent)
	return err
}

func (r *Region) longestRoundTrip(p *parts) (longest time.Duration) {
	for _, voter := range p.folder.Roster().Voters() {
		if trip, ok := r.wire.RoundTrip(voter.Name); ok && r.hears(voter.Name) {
			longest = max(longest, trip)
		}
	}
	return longest
}
