package haproxy

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

const bufferRequest = "option http-buffer-request"

// builtinKey is keyOf for the directives that are converted only for the built-in proxy.
func (c *converter) builtinKey(l *line) string {
	if !c.result.Builtin {
		return ""
	}
	switch key := l.word(0) + " " + l.word(1); {
	case l.word(0) == "maxconn":
		return "maxconn"
	case key == "timeout queue" || key == bufferRequest:
		return key
	case (key == "no option" || key == "default option") && "option "+l.word(2) == bufferRequest:
		return bufferRequest
	}
	return ""
}

// judgeGlobalLimit reports whether a global directive limits connections. The listeners give `maxconn` its verdict.
func judgeGlobalLimit(l *line) bool {
	if slices.Contains([]string{"maxconnrate", "maxsessrate", "maxsslconn", "maxsslrate"}, l.word(0)) {
		l.Differs("The gateway limits only the number of connections of each listener, with `max_connections`.")
		return true
	}
	return l.word(0) == "maxconn"
}

// limitConnections gives a new listener the lowest `maxconn` of its `bind` line, its frontend and the process.
func (w *walk) limitConnections(own *listener, bind options) {
	limit := func(o option, shared bool) {
		n := options{"maxconn": o}.number("maxconn", 0)
		if n == 0 {
			return
		}
		own.MaxConnections, w.filters = min(cmp.Or(own.GetMaxConnections(), n), n), append(w.filters, o.line)
		if o.line.Converted(); shared {
			o.line.Differs("Each listener has this limit for itself, so together they accept more connections.")
		}
		if l := w.frontend.settings["connection mode"]; l != nil && w.http && slices.Contains([]string{"httpclose", "forceclose"}, l.word(1)) {
			o.line.Differs("The gateway keeps connections alive, so idle clients also count.")
		}
	}
	limit(bind["maxconn"], false)
	if l := w.frontend.settings["maxconn"]; l != nil {
		limit(option{l, l.word(1)}, len(w.listeners) > 0)
	}
	if l := w.global["maxconn"]; l != nil {
		limit(option{l, l.word(1)}, len(w.bound) > 0)
	}
}

// limitService converts the `maxconn` of servers for Envoy, which has no limit for each instance.
func (r *resilience) limitService(servers []*server) {
	var connections uint32
	var limits []*line
	for _, s := range servers {
		if n := s.options.number("maxconn", 0); n > 0 {
			connections, limits = min(connections+n, 1<<30), append(limits, s.options["maxconn"].line)
			s.options["maxconn"].line.Differs("If all servers have `maxconn`, the sum limits the service as a whole. Requests then wait, and TCP connections are closed.")
		}
	}
	if len(limits) == len(servers) && connections > 0 {
		r.merge(&pb.Resilience{Bounds: &pb.Bounds{Connections: &connections}}, limits...)
	}
}

// limitInstances converts the `maxconn` of servers, and the queue of their backend. `maxqueue` does not
// bound that queue: HAProxy balances a request again if the queue of its server is full.
func (r *resilience) limitInstances(p *proxy, servers []*server) {
	var limits []conversion.ServerLimit
	var from []*line
	for _, s := range servers {
		l := cmp.Or(s.options["maxconn"].line, s.line)
		limits = append(limits, conversion.ServerLimit{
			From: l.Directive, Max: s.options.number("maxconn", 0), Backup: s.options.has("backup"),
			Draining: s.options.has("disabled") || s.options.number("weight", 1) == 0,
		})
		from = append(from, l)
	}
	limit := conversion.PerInstance(limits)
	if limit == 0 {
		return
	}
	for i, s := range servers {
		if s.limited {
			from[i].Differs(conversion.NoteSeparateLimits)
		}
		s.limited = true
		if s.options.has("minconn") {
			s.options["minconn"].line.Differs("The limit does not fall toward `minconn` at low load.")
		}
	}
	bounds := &pb.Bounds{PerInstance: &limit, QueueTimeout: durationpb.New(conversion.MaxQueueTimeout)}
	for _, l := range []*line{p.settings["timeout queue"], p.settings["timeout connect"]} {
		if d, ok := timeoutOf(l); d > 0 {
			bounds.QueueTimeout = conversion.QueueTimeout(d, l.Directive)
			r.merge(&pb.Resilience{Bounds: bounds}, append(from, l)...)
			return
		} else if l != nil && !ok {
			l.Manual("The time is not valid. Correct it and import again.")
		}
	}
	from[0].Differs("Without `timeout queue`, a request waits in the queue for at most %v.", conversion.MaxQueueTimeout)
	r.merge(&pb.Resilience{Bounds: bounds}, from...)
}

// spool converts `option http-buffer-request` in the frontend or the backend of a route.
func (r *route) spool(sections ...*proxy) {
	for _, p := range sections {
		if p != nil && p.settings[bufferRequest] != nil {
			l := p.settings[bufferRequest]
			l.Differs("The gateway waits for the whole body, not only for its first 16 KB. Without `max_body_size`, a body above 1 GiB receives status 413.")
			r.set(spoolPart, &pb.Transform{ForwardBody: pb.BodyForwarding_BODY_FORWARDING_SPOOL}, []*line{l})
		}
	}
}
