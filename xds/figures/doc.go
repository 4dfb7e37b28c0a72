// Package figures takes the figures that Envoys send about the requests they handle, and adds them up: for each service, route and proxy.
//
// It owns the service envoy.service.metrics.v3.MetricsService, the figures of each proxy that is connected to this node, and the metrics
// made of them. Who a proxy is, package xds says. Nothing of it is written to the region's log.
//
// Invariants:
//
//	I1 the last report of a proxy goes with its stream; a stream that is silent for Limits.Silent, plus what its interval exceeds the default by, ends
//	I2 a proxy has at most Limits.PerProxy services and routes, all together have Limits.All; further ones are counted as dropped
//	I3 metrics name at most Limits.Named services and routes; what further ones get is in the metrics of none
//	I4 the history has at most Limits.Points points and covers at most 15 minutes; it outlives the streams, and drops its oldest interval first
//
// A Server is safe for concurrent use.
package figures
