// Package xds serves configuration to Envoy proxies and gRPC clients over aggregated discovery streams (ADS). One core
// serves both protocols: delta, which Envoy uses, and state of the world, which every gRPC client uses.
//
// It owns the streams, the resource cache, and what each client was sent, acknowledged and rejected. Other packages decide
// which endpoints a client gets (registry/plan), how resources look (xds/resources) and who may connect
// (registry/access). It never writes to the store.
//
// A change takes this path: the publisher gets a new view and what changed, and rebuilds and encodes the affected resources
// once. Under the lock of the cache it stores them and marks them as dirty in the subscriptions that want them. Then those
// streams compose a response from their marks and send it, on all cores. The resource bytes are shared; a stream adds only a
// header of some hundred bytes. While a response is not acknowledged, further changes are only marked, so they coalesce.
// Responses are sent without a delay, with two exceptions. After an expensive step, changes are collected for the next one
// (publish_pace.go). Changes that concern only unreachable regions, while another one serves, are deferred for up to 5 s, so
// that a region that catches up causes one update. A send that may block on a client is left to the goroutine of its stream.
//
// Updates are make before break: clusters are sent before the routes to them, which wait until the client acknowledged
// the clusters, and clusters are removed when nothing refers to them. Endpoints never wait for clusters: Envoy acknowledges a
// warming cluster only after it has its endpoints, so they follow at once on the same stream, and again after each change of
// their cluster. A cluster with host names contains its endpoints instead (ir.Cluster.Resolved).
//
// An Envoy subscribes to the virtual hosts of its namespace and role, one for each host. Its route configuration only says so
// and never changes. A changed route causes the hosts that it names to be built and sent, and those that inherit from them. An
// Envoy before version 1.37, or one that uses the state-of-the-world protocol, cannot subscribe to virtual hosts: it gets a
// route configuration that contains them, put together from the same bytes.
//
// The clients of a gateway have tables of resources of their own, since policies for it change the routes of hosts. What is the same for other
// edges of its tenant is built once, and its bytes are shared.
//
// Certificates are secrets, which a listener or cluster names and Envoy subscribes to: a renewed one changes neither. A client
// gets only those that its own listeners and clusters name. One whose files are on the machine of the proxy is sent again from
// time to time in other bytes, which makes Envoy read them again. A gateway's listener names a fixed
// list of slots instead, into which each stream puts the certificates (stream_slots.go).
//
// Each stream sends the filters of TCP listeners separately, so that their changes close no
// connection (stream_filters.go).
//
// A sidecar with a workload identity has, besides the wildcard sets of its group, sets of its own: the listener and clusters of its
// instance (publish_sidecars.go), and those of its upstreams (publish_upstreams.go). Code that asks what a client gets must use
// audience.covers and audience.covered. The inbound resources of an instance are built when its record, its service's definition or
// the enforced intentions change, and reach only its own sidecars. They outlive the record while a sidecar stays connected.
//
// The transparent sidecars of a namespace form a separate group, whose hosts have addresses as their domains (publish_outbound.go).
//
// A sidecar that loads on demand gets a subset of the sets of its group, its working set (cache_working_set.go, and package
// ondemand). audience.base returns it. The group's directory finds the working sets that a change concerns.
//
// A client that rejects a cluster gets partial virtual hosts, without the routes to that cluster, and all other changes as soon
// as every other client. Neither the publisher nor other streams wait for them. The cost is bounded for the whole server: those
// of one client are built at a time, using at most a quarter of a core, and kept for clients that lack the same clusters. A
// gRPC client's route leads to the one cluster of the same name, so it never waits.
//
// Each resource has its newest version and the last one that a client acknowledged. While clients reject the newest and none takes it, it is
// held back, and clients that ask get the other. Of a listener with logs or traces clients may get the form without them instead, since a
// proxy whose log cannot be opened has to open its port.
//
// The canaries of a rollout get their resources from a variant: a further publisher, whose views have the candidates instead of the stable
// versions. A session moves between variants on its open stream, and is sent what differs.
// Envoys older than the newest supported version have variants too, one for each resources.Dialect. So do built-in proxies.
//
// New streams are paced (stream_admission.go), an Envoy that reconnects is sent only what it lacks (stream_resume.go), and a
// server with more than its share of the streams moves some to the others (stream_balance.go).
//
// A proxy that lists several regions is sent to the next while this server is not current (stream_failover.go). There it is
// a guest, with a variant for its own region (stream_guest.go).
//
// For a write that is part of a sampled trace, streams report their responses to package pushtrace
// (stream_trace.go).
//
// Files are prefixed by their job: publish_ builds resources from views, cache_ stores them,
// stream_ serves one client, and status_ reports on clients. docs/internals/xds-streams.md lists the parts of a session.
//
// Invariants:
//
//	I1 at most one response of a type is unacknowledged on a stream
//	I2 a route that an Envoy gets leads to clusters that it has acknowledged, in some version. It waits at most Limits.Gate
//	   for a cluster in flight. After that, or at once if the client rejected the cluster, the route answers 503 until the
//	   client has the cluster
//	I3 a cluster is removed from a client only after the client acknowledged routes that do not use it
//	I4 bytes that a client rejected are sent again only when they change or the client subscribes again. If the client
//	   names what it rejects, the other resources of that response are sent again, at most 8 times in a row. Of virtual
//	   hosts, which Envoy does not name, it rejects ever smaller parts until one is left
//	I5 an invalid resource is never published: its last valid version stays
//	I6 no client gets an empty configuration because the server lacks data: a stream is refused with Unavailable before
//	   the first view, and with InvalidArgument if its role is unknown
//	I7 endpoints are never removed: a cluster without endpoints has an explicit empty assignment
//	I8 a candidate is sent only to the canaries that the record of its rollout names
//	I9 an Envoy that rejects a host or listener with other protection than it has is sent fallbacks
//	   until it accepts one (stream_fail_closed.go). Such a version is not held back. A protected host that
//	   is invalid is published as one that returns 503, an exception to I5. So is a sidecar port, which is closed. A
//	   sidecar that rejects its HTTP intentions gets a route configuration that denies everything
//
// A Server is safe for concurrent use. Locks are taken in the order session, cache. The publisher takes only the lock of the
// cache, so a slow stream never delays others.
package xds
