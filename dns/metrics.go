package dns

import (
	"context"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// transport is the protocol over which a query arrived.
type transport uint8

const (
	viaUDP transport = iota
	viaTCP
	viaHTTP // from an agent
	transports
)

var (
	transportNames = [transports]string{"udp", "tcp", "http"}
	codeNames      = [...]string{"noerror", "formerr", "servfail", "nxdomain", "notimp", "refused", "badvers"}
)

// metrics counts with plain atomics, which the meter reads at collection, so that counting adds little to the cost of a
// query.
type metrics struct {
	answers      [transports][len(codeNames)]atomic.Int64
	truncated    atomic.Int64
	ignored      atomic.Int64 // packets that are no queries
	limited      atomic.Int64 // queries over the rate limit of their source
	refusedConns atomic.Int64 // TCP connections over a limit
	stale        atomic.Int64
}

func (m *metrics) count(via transport, code rcode, message []byte) {
	i := min(int(code), len(codeNames)-1)
	m.answers[via][i].Add(1)
	if message[2]&(flagTruncated>>8) != 0 {
		m.truncated.Add(1)
	}
}

// newMetrics registers the counters. The meter logs those that cannot be registered.
func newMetrics(meter metric.Meter) *metrics {
	m := &metrics{}
	plain := func(name, what string, value *atomic.Int64) {
		_, _ = meter.Int64ObservableCounter("supercluster.dns."+name, metric.WithDescription(what),
			metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
				o.Observe(value.Load())
				return nil
			}))
	}
	plain("truncated", "Responses that were truncated to fit the message size.", &m.truncated)
	plain("ignored", "Packets ignored because they were not queries.", &m.ignored)
	plain("limited", "UDP queries that exceeded the rate limit of their source.", &m.limited)
	plain("connections.refused", "TCP connections rejected because of a connection limit.", &m.refusedConns)
	plain("stale", "Responses marked as stale because they use an outdated copy of another region or last known endpoints.", &m.stale)
	_, _ = meter.Int64ObservableCounter("supercluster.dns.answers",
		metric.WithDescription("Responses sent, by transport and response code."),
		metric.WithInt64Callback(m.observeAnswers))
	return m
}

func (m *metrics) observeAnswers(_ context.Context, o metric.Int64Observer) error {
	for t := range m.answers {
		for c := range m.answers[t] {
			o.Observe(m.answers[t][c].Load(), metric.WithAttributes(
				attribute.String("transport", transportNames[t]), attribute.String("code", codeNames[c])))
		}
	}
	return nil
}
