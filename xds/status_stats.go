package xds

import (
	"context"
	"errors"
	"hash/maphash"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

// stats are the server's metrics. Counters are plain atomics that are read when metrics are collected, to keep
// sending cheap.
type stats struct {
	seed maphash.Seed // seed of the name hashes; here since it lives as long as the server

	responses, responseBytes, requests, nacks atomic.Uint64
	planned, built, invalid, changed, resumed atomic.Uint64
	certificates, certificateFailures         atomic.Uint64
	refused, overloaded, moved, stalled       atomic.Uint64
	loaded                                    atomic.Uint64

	ackTime metric.Float64Histogram
}

func (s *stats) sent(bytes int) {
	s.responses.Add(1)
	s.responseBytes.Add(uint64(bytes))
}

func (s *stats) request(nack bool) {
	s.requests.Add(1)
	if nack {
		s.nacks.Add(1)
	}
}

// acknowledged records how long a client took to acknowledge a response.
func (s *stats) acknowledged(d time.Duration) {
	s.ackTime.Record(context.Background(), d.Seconds())
}

func newStats(m metric.Meter, srv *Server) *stats {
	s := &stats{seed: maphash.MakeSeed()}
	if m == nil {
		m = noop.NewMeterProvider().Meter("")
	}
	counter := func(name, unit, text string, v *atomic.Uint64) {
		_, err := m.Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(text),
			metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
				o.Observe(int64(v.Load()))
				return nil
			}))
		if err != nil {
			srv.log.Warn("xds: cannot create a metric", "name", name, "error", err)
		}
	}
	counter("supercluster.xds.responses", "{response}", "Responses sent.", &s.responses)
	counter("supercluster.xds.sent", "By", "Bytes of responses sent.", &s.responseBytes)
	counter("supercluster.xds.requests", "{request}", "Requests received, including acknowledgements.", &s.requests)
	counter("supercluster.xds.nacks", "{request}", "Responses that clients rejected.", &s.nacks)
	counter("supercluster.xds.planned", "{service}", "Services whose endpoints were replanned.", &s.planned)
	counter("supercluster.xds.built", "{resource}", "Resources built.", &s.built)
	counter("supercluster.xds.changed", "{resource}", "Resources whose encoded content changed.", &s.changed)
	counter("supercluster.xds.invalid", "{resource}", "Invalid resources; the last valid version of each stays published.", &s.invalid)
	counter("supercluster.xds.refused", "{stream}", "Streams rejected.", &s.refused)
	counter("supercluster.xds.moved", "{stream}", "Streams ended so that their clients move to a node with fewer.", &s.moved)
	counter("supercluster.xds.resumed", "{resource}", "Resources that were not sent because a reconnecting proxy had them.", &s.resumed)
	counter("supercluster.xds.stalled", "{stream}", "Streams closed because the client did not receive or acknowledge a response in time.", &s.stalled)
	counter("supercluster.xds.demanded", "{name}", "Host names that sidecars asked for on demand, including those that they repeat after reconnecting.", &s.loaded)
	counter("supercluster.xds.certificates", "{certificate}", "Workload certificates issued to proxies.", &s.certificates)
	counter("supercluster.xds.certificate.failures", "{request}", "Failed attempts to issue or renew the workload certificate of a proxy.", &s.certificateFailures)
	var err error
	s.ackTime, err = m.Float64Histogram("supercluster.xds.acknowledge.duration", metric.WithUnit("s"),
		metric.WithDescription("Time from sending a response to its acknowledgement."))
	if err != nil {
		srv.log.Warn("xds: cannot create a metric", "name", "supercluster.xds.acknowledge.duration", "error", err)
		s.ackTime = noop.Float64Histogram{}
	}
	_, err = m.Int64ObservableGauge("supercluster.xds.held.back", metric.WithUnit("{resource}"),
		metric.WithDescription("Resources whose latest version is held back because clients reject it, by resource and source record; at most 100."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			srv.cache.observeHeld(o)
			return nil
		}))
	if err != nil {
		srv.log.Warn("xds: cannot create a metric", "name", "supercluster.xds.held.back", "error", err)
	}
	_, err = m.Int64ObservableGauge("supercluster.xds.streams", metric.WithUnit("{stream}"),
		metric.WithDescription("Connected streams."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(int64(len(srv.snapshot())))
			return nil
		}))
	if err != nil {
		srv.log.Warn("xds: cannot create a metric", "name", "supercluster.xds.streams", "error", err)
	}
	s.observeAdmission(m, srv)
	return s
}

func (s *stats) observeAdmission(m metric.Meter, srv *Server) {
	read := func(value func() int) metric.Int64ObservableOption {
		return metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(int64(value()))
			return nil
		})
	}
	unit := metric.WithUnit("{stream}")
	_, limit := m.Int64ObservableGauge("supercluster.xds.streams.limit", unit, metric.WithDescription("Maximum number of streams on this node."),
		read(func() int { return srv.limits.Streams }))
	_, waiting := m.Int64ObservableGauge("supercluster.xds.streams.waiting", unit, metric.WithDescription("New streams that wait for their turn."),
		read(func() int { return srv.admission.Waiting() }))
	_, overloaded := m.Int64ObservableCounter("supercluster.xds.overloaded", unit,
		metric.WithDescription("Streams and other calls of proxies that were rejected at the limit of streams, of new streams or of connections."),
		read(func() int {
			if srv.cfg.Connections == nil {
				return int(s.overloaded.Load())
			}
			return int(s.overloaded.Load() + srv.cfg.Connections.Rejected())
		}))
	if err := errors.Join(limit, waiting, overloaded); err != nil {
		srv.log.Warn("xds: cannot create the metrics of admission", "error", err)
	}
}
