package haproxy

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
)

func (c *converter) convertFrontend(p *proxy) {
	if note := c.whyUnneeded(p); note != "" {
		for _, l := range append(p.own, p.head) {
			if l != nil {
				l.Verdict, l.Notes = "", nil
				l.NotNeeded("%s", note)
			}
		}
		p.used = true
		return
	}
	w := &walk{converter: c, frontend: p, http: p.isHTTP() || c.onlyHTTPBackends(p)}
	binds := p.lists["bind"]
	if len(binds) == 0 {
		if c.hasBind {
			return // HAProxy does not listen for it either
		}
		if p.head == nil && len(p.lists["use_backend"]) == 0 && p.settings["default_backend"] == nil && len(p.lists["http-request"]) == 0 {
			return // a fragment of a backend
		}
		l := cmp.Or(p.head, append(p.own, nil)[0])
		l.Differs("The section has no `bind`, so the listener has port 80.")
		binds = []*line{{Directive: l.Directive, words: []string{"bind", ":80"}}}
	}
	if w.bind(binds); len(w.listeners) == 0 {
		return
	}
	p.used = true
	start := state{match: everything, variables: w.withCaptures(c.initialVariables)}
	start.match.listeners = 0
	for _, l := range w.listeners {
		start.match.listeners |= l.bit
	}
	w.configureListeners()
	lists := w.connectionRules(start)
	lists = append(append(lists, w.monitorRules()), w.requestRules(p)...)
	start.run(append(lists, w.switchRules(), always((*scope).useDefaultBackend))...)
	if w.follow(start); w.http {
		w.trustScheme()
		c.result.Default("Rules and services see the normalized path: `\\` becomes `/`, and `..` and `%%2e` are resolved, so a rule that looks for them never matches.")
		c.result.Default("A method with other characters than upper-case letters, `_` and `-` receives status 400.")
		c.result.Default("`OPTIONS *` receives 404, and the host in an absolute request target replaces the Host header.")
		c.result.Default("The gateway removes X-Forwarded-Client-Cert from requests, and adds %s.", c.result.ByEngine("x-envoy-* headers", "x-envoy-original-path after a rewrite"))
		c.addRoutes(w)
	} else {
		if p.settings["mode"] == nil {
			c.result.Default("A section without `mode http` is a TCP proxy, as in HAProxy: its HTTP rules have no effect. Import a fragment together with its defaults.")
		}
		w.addForwards()
	}
}

// whyUnneeded returns why a frontend needs no listener, or "".
func (c *converter) whyUnneeded(p *proxy) string {
	if p.settings["disabled"] != nil {
		return "The section is disabled."
	}
	has := func(words ...string) bool {
		return slices.ContainsFunc(p.own, func(l *line) bool {
			return slices.Contains(words, l.word(0)) || l.word(0) == "http-request" && (slices.Contains(words, l.word(1)) || slices.Contains(words, l.word(2)))
		})
	}
	switch {
	case !has("stats", "prometheus-exporter") || has("server", "server-template", "dispatch", "use_backend",
		"default_backend", "monitor-uri", "return", "redirect"):
	case !c.result.Builtin:
		return "The section only serves statistics. " + noteStatistics
	case !p.isHTTP():
		return "The section serves nothing, since statistics require `mode http`."
	}
	return ""
}

// onlyHTTPBackends reports whether a TCP frontend hands all its connections to HTTP backends.
func (c *converter) onlyHTTPBackends(p *proxy) bool {
	l := p.settings["default_backend"]
	return l != nil && len(p.lists["use_backend"]) == 0 && c.backends[l.word(1)] != nil && c.backends[l.word(1)].isHTTP()
}

func (w *walk) configureListeners() {
	p := w.frontend
	idle := p.settings["timeout client"]
	if l := p.settings["timeout http-keep-alive"]; w.http && l != nil {
		idle = l
	}
	for _, l := range []*line{idle, p.settings["timeout client"]} {
		if l != nil {
			l.Differs("It limits only the time between the requests of a connection. Otherwise the service's `timeouts.idle` applies.")
		}
	}
	if d, ok := timeoutOf(idle); ok && w.http && d > 0 {
		for _, l := range w.listeners {
			l.IdleTimeout = durationpb.New(min(max(d, time.Second), 720*time.Hour))
		}
	}
	for _, l := range w.listeners {
		l.KeepHeaderCase = w.http && w.requestCase
	}
	w.noteLogging()
	if l := p.settings["rate-limit sessions"]; l != nil {
		l.Manual("The gateway cannot delay new connections. Limit the rate of requests in a limit policy.")
	}
	if l := p.settings["mode"]; l != nil && !slices.Contains([]string{"tcp", "http"}, l.word(1)) {
		l.Manual("The gateway has no such mode. Use `mode http` with `monitor-uri`, or keep HAProxy for this port.")
	}
	for _, key := range []string{"tcp-request connection", "tcp-request session", "http-request"} {
		for _, l := range p.inherited(key) {
			w.trustPeers(l, l.words[min(len(l.words), len(strings.Fields(key))):])
		}
	}
}

// trustScheme keeps the X-Forwarded-Proto of a load balancer if rules test it.
func (w *walk) trustScheme() {
	t := w.readsProto
	if t == nil || w.setsProto {
		w.result.Default("The gateway sets X-Forwarded-Proto and X-Request-Id in requests, and `server: supercluster` in responses. " +
			"Header names are in lower case, unless `keep_header_case` is set.")
		return
	}
	t.differs("The listener trusts the X-Forwarded-Proto and X-Forwarded-For of its peer. Without the header, the value is the listener's scheme.")
	for _, l := range w.listeners {
		switch {
		case l.GetTrustedHops() > 0 || len(l.GetTrustedNetworks()) > 0:
		case w.readsClient:
			t.lines[0].Manual("The gateway overwrites X-Forwarded-Proto unless it trusts the peer. Set the listener's `trusted_networks` to your load balancers.")
		default:
			l.TrustedHops = 1
		}
	}
}

// connectionRules turns `tcp-request` rules into settings of the listeners, and returns those that need routes.
func (w *walk) connectionRules(start state) (lists [][]*rule) {
	for _, l := range w.listeners {
		if err := conversion.Check(w.gatewayOf(l)); err != nil && w.http {
			l.closed = cmp.Or(l.closed, errors.New("the gateway rejects the listener: "+fault.TextOf(err)))
			l.Clients, l.TrustedNetworks, l.ClientIpHeader = nil, nil, ""
		}
		if l.closed != nil {
			lists = append(lists, []*rule{{line: l.line, terms: onListeners(l.bit), role: refusing, unsupported: l.closed}})
		}
	}
	for _, key := range []string{"tcp-request connection", "tcp-request session", "tcp-request content"} {
		rules := w.stage(w.frontend, key)
		if key == "tcp-request connection" && slices.ContainsFunc(w.listeners, func(l *listener) bool { return l.GetProxyProtocol() }) &&
			slices.ContainsFunc(rules, func(r *rule) bool { return r.role == refusing }) {
			err := errors.New("the rule tests the peer before its PROXY header; put the allowed peers into the listener's `trusted_networks`")
			rules = []*rule{{line: rules[0].line, role: refusing, unsupported: err}}
		}
		if !w.http || !w.filterClients(start, rules) {
			lists = append(lists, rules)
		}
	}
	return lists
}

// filterClients converts rules that only accept and reject addresses, and reports whether all are such rules.
func (w *walk) filterClients(start state, rules []*rule) bool {
	for _, r := range rules {
		if action := r.line.word(2); action != "accept" && action != "reject" || r.unsupported != nil {
			return false
		}
		terms, sc := w.evaluate(&start, r)
		if sc.failure != nil || slices.ContainsFunc(terms, func(m match) bool { return len(m.fields) > 0 || m.guard != nil }) {
			return false
		}
	}
	for _, r := range rules {
		w.inListeners[r.line], w.filters = true, append(w.filters, r.line)
	}
	own := &walk{converter: w.converter, frontend: w.frontend, listeners: w.listeners}
	start.run(rules, always(func(sc *scope) { sc.state.service = &service{} }))
	own.follow(start)
	for _, l := range w.listeners {
		_, allowed, _ := own.outcome(l, "")
		w.restrict(l, allowed)
	}
	return true
}

// switchRules returns the `use_backend` rules. A last one that only asks whether a backend has
// servers becomes a service with backup instances.
func (w *walk) switchRules() []*rule {
	rules, l := w.stage(w.frontend, "use_backend"), w.frontend.settings["default_backend"]
	for n := len(rules); n > 0 && l != nil && rules[n-1].line.word(1) == l.word(1); n-- {
		rules[n-1].line.NotNeeded("The default backend is the same, so the rule changes nothing.")
		rules = rules[:n-1]
	}
	if len(rules) == 0 || l == nil {
		return rules
	}
	last := rules[len(rules)-1]
	c := last.condition
	if c == nil || len(c.alternatives) != 1 || len(c.alternatives[0]) != 1 || len(c.alternatives[0][0].acl.tests) != 1 {
		return rules
	}
	t := c.alternatives[0][0].acl.tests[0]
	in, ok := parseIntegers(t.values)
	main, spare := w.backends[last.line.word(1)], w.backends[l.word(1)]
	if in.has(0) != (c.unless != c.alternatives[0][0].negated) {
		main, spare = spare, main
	}
	if t.sample.name != "nbsrv" || !ok || !in.uniformFrom(1) || in.has(0) == in.has(1) || main == nil || spare == nil || main.name != t.sample.arg(0) ||
		len(spare.servers) == 0 || slices.ContainsFunc(spare.own, func(l *line) bool { return strings.HasPrefix(l.word(0), "http-re") }) || spare.protects() {
		return rules
	}
	both := *main
	both.servers, main.used, spare.used = slices.Clone(main.servers), true, true
	for _, s := range spare.servers {
		backup := *s
		backup.options = withEntry(s.options, "backup", option{line: s.line})
		both.servers = append(both.servers, &backup)
	}
	both.settings = withEntry(both.settings, "option allbackups", last.line)
	for _, source := range append([]*line{last.line, l}, t.lines...) {
		source.Differs("The servers of %s become backup instances of %s, with its check and its rules.", spare.name, main.name)
	}
	w.fallback = &both
	return rules[:len(rules)-1]
}

func (c *converter) gatewayOf(listeners ...*listener) *pb.Gateway {
	out := &pb.Gateway{Name: conversion.GatewayName}
	for _, l := range listeners {
		out.Listeners = append(out.Listeners, l.GatewayListener)
	}
	return out
}
