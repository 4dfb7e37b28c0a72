package federation

import (
	"context"
	"errors"
	"math"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// gauges show the imported channels and the links by peer, and the fence of this region.
type gauges struct {
	age                                                    metric.Float64ObservableGauge
	behind, up, fence, quarantined, shared, problems, held metric.Int64ObservableGauge
}

// newGauges registers the gauges.
func newGauges(m metric.Meter, f *Federation) (metric.Registration, error) {
	var c gauges
	var err error
	c.age, err = m.Float64ObservableGauge("supercluster.federation.age", metric.WithUnit("s"),
		metric.WithDescription("Age of this region's copy of a peer's data, taken from the oldest channel. +Inf if unknown, for example after a start until the first contact with the peer."))
	if err != nil {
		return nil, err
	}
	for _, g := range []struct {
		to         *metric.Int64ObservableGauge
		name, help string
	}{
		{&c.behind, "supercluster.federation.behind", "Records that a peer is known to have but that have not arrived yet, by region and class. Reported by the leader."},
		{&c.up, "supercluster.federation.link.up", "1 if the link to a peer is up, otherwise 0. Reported by the leader."},
		{&c.fence, "supercluster.federation.fence", "Fence state: 0 if the region is exporting, 1 if it is healing, 2 if a clone of it is running."},
		{&c.quarantined, "supercluster.federation.quarantined", "Imported records that are stored but hidden, by region."},
		{&c.problems, "supercluster.federation.problems", "States that need an operator, by code. A code without problems has no series. Reported by the leader."},
		{&c.held, "supercluster.federation.placements.held", "Placements whose writes wait for a move. Omitted if there are none. Reported by the leader."},
		{&c.shared, "supercluster.federation.names.shared", "Names that several regions share and that therefore resolve to none of them."},
	} {
		if *g.to, err = m.Int64ObservableGauge(g.name, metric.WithDescription(g.help)); err != nil {
			return nil, err
		}
	}
	return m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		o.ObserveInt64(c.shared, int64(len(f.peers.SharedNames())))
		// While the store is not open there are no values.
		_ = f.here.Read(func(r state.Reader) error { return c.observe(o, f, r) })
		return nil
	}, c.age, c.behind, c.up, c.fence, c.quarantined, c.shared, c.problems, c.held)
}

func (c *gauges) observe(o metric.Observer, f *Federation, r state.Reader) error {
	row, _, err := state.ReadFederation(r)
	if err != nil {
		return err
	}
	o.ObserveInt64(c.fence, int64(row.Fence))
	leads, _ := f.here.Store.Leads()
	peers, _ := f.peers.List()
	for _, p := range peers {
		had, err := f.copyOf(r, p)
		if err != nil {
			return err
		}
		region := attribute.String("region", f.peers.Name(p.ID))
		o.ObserveInt64(c.quarantined, int64(had.quarantined), metric.WithAttributes(region))
		if len(had.behind) > 0 {
			o.ObserveFloat64(c.age, f.ageShown(p), metric.WithAttributes(region))
		}
		if leads {
			c.observeLink(o, f, p, had)
		}
	}
	if !leads {
		return nil
	}
	return errors.Join(c.observeHeld(o, r), c.observeProblems(o, f, r))
}

func (c *gauges) observeHeld(o metric.Observer, r state.Reader) error {
	var held int64
	err := state.EachFederated(r, func(_, _ uint32, ns *record.FederatedNamespace) error {
		for _, p := range ns.Placements {
			if p.State.Has(record.PlacementHeld) {
				held++
			}
		}
		return nil
	})
	if held > 0 {
		o.ObserveInt64(c.held, held)
	}
	return err
}

func (c *gauges) observeProblems(o metric.Observer, f *Federation, r state.Reader) error {
	problems, err := f.problems(r)
	counts := map[string]int64{}
	for _, p := range problems {
		counts[p.GetCode()]++
	}
	for code, n := range counts {
		o.ObserveInt64(c.problems, n, metric.WithAttributes(attribute.String("code", code)))
	}
	return err
}

// observeLink sets the gauges that only the leader knows, because it has the links.
func (c *gauges) observeLink(o metric.Observer, f *Federation, p *peering.Peer, had peerCopy) {
	region, up := attribute.String("region", f.peers.Name(p.ID)), int64(0)
	if f.linkState(p.ID) == link.Up.String() {
		up = 1
	}
	o.ObserveInt64(c.up, up, metric.WithAttributes(region))
	for class, n := range had.behind {
		o.ObserveInt64(c.behind, int64(n), metric.WithAttributes(region, attribute.String("class", class.Name())))
	}
}

// ageShown returns the age of a peer's data in seconds, and +Inf if it is unknown. Infinity exceeds the limit of every alert rule, which a missing value would not,
// and cannot be mistaken for a measured age in an average.
func (f *Federation) ageShown(p *peering.Peer) float64 {
	if age, known := f.progress.Ages.Region(p.ID); known {
		return age.Seconds()
	}
	return math.Inf(1)
}

// peerCopy sums up the imported channels of a peer.
type peerCopy struct {
	quarantined uint64
	behind      map[record.Class]uint64 // missing records by class, for channels that have arrived and that this region may have
}

func (f *Federation) copyOf(r state.Reader, p *peering.Peer) (peerCopy, error) {
	had := peerCopy{behind: map[record.Class]uint64{}}
	err := state.EachFeedState(r, p.Alias, func(channel uint32, s *record.FeedState) error {
		had.quarantined += s.Quarantined
		doc, err := record.DecodeChannelDocument(s.Document)
		if err != nil || !doc.Channel.MayHave(f.here.Identity.RegionID) {
			return nil // its first snapshot has not arrived, or this region may no longer have it
		}
		had.behind[doc.Channel.Class] += f.behind(feed.ChannelID{Region: p.ID, Channel: channel}, s.Position)
		return nil
	})
	return had, err
}

// behind returns how many records of a channel are missing after a position, as far as this node knows.
func (f *Federation) behind(name feed.ChannelID, at record.FeedPosition) uint64 {
	newest := f.uplinks.Newest(name)
	if !newest.After(at) {
		return 0
	}
	return newest.Sequence - min(newest.Sequence, at.Sequence)
}
