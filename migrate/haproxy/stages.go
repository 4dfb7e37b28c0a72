package haproxy

import (
	"errors"
	"slices"
	"strings"
)

// stage returns the rules of one kind that a section has or inherits.
func (c *converter) stage(p *proxy, key string) []*rule {
	if p == nil {
		return nil
	}
	rules, known := p.stages[key]
	if known {
		return rules
	}
	rules = slices.Clone(c.stage(p.parent, key))
	c.spend(len(rules))
	for _, l := range p.lists[key] {
		at := conditionAt(l.words)
		r := c.ruleOf(p, l, key, l.words[:at])
		if r == nil {
			continue
		}
		own := r.condition
		if r.line, r.condition = l, c.parseCondition(p, l, l.words[at:]); own != nil {
			r = nestedRule(r, own)
		}
		rules = append(rules, r)
	}
	inherited := len(c.stage(p.parent, key))
	for n := len(rules); n > inherited && p.kind != "defaults" && strings.HasSuffix(key, " content") && rules[n-1].line.word(2) == "accept"; n-- {
		rules[n-1].line.NotNeeded("No later rule refuses the connection.")
		rules = rules[:n-1]
	}
	loginFirst(rules)
	p.guardHandshakes(key, rules[inherited:])
	if p.stages == nil {
		p.stages = map[string][]*rule{}
	}
	p.stages[key] = rules
	return rules
}

// nestedRule adds the operands of another condition to each alternative of a rule.
func nestedRule(r *rule, also *condition) *rule {
	switch {
	case r.condition == nil:
		r.condition = also
	case r.condition.unless:
		negated := also.alternatives[0][0]
		negated.negated = !negated.negated
		r.condition.alternatives = append(r.condition.alternatives, []operand{negated})
	default:
		for i := range r.condition.alternatives {
			r.condition.alternatives[i] = append(r.condition.alternatives[i], also.alternatives[0][0])
		}
	}
	return r
}

// ruleOf converts the action of a line. It returns nil if the action needs no rule.
func (c *converter) ruleOf(p *proxy, l *line, key string, words []string) *rule {
	if keyOf(l) == "" {
		return closing(errors.New("the line looks like a rule that restricts access"))
	}
	switch key {
	case "redirect":
		return c.redirectRule(l, words[1:], false)
	case "block":
		return c.replyRule(p, l, "deny", nil)
	case "use_backend":
		return c.switchRule(p, l, wordAt(words, 1))
	case "use-server":
		return serverRule(p, l)
	case "request filter", "response filter", "reqadd", "rspadd":
		return c.legacyRule(p, l, words)
	}
	words = words[min(len(words), len(strings.Fields(key))):]
	if len(l.unset) > 0 {
		return closing(unsetError(l.unset[0]))
	}
	return c.withCases(p, l, words, func(words []string) *rule { return c.actionRule(p, l, key, words) })
}

// closing returns a rule for an action that cannot be converted and that might protect something.
func closing(reason error) *rule {
	return &rule{role: refusing, unsupported: reason}
}

// requestRules returns the lists that a section applies to a request, in HAProxy's order.
func (w *walk) requestRules(p *proxy) [][]*rule {
	if !w.http || !p.isHTTP() {
		return nil
	}
	return [][]*rule{
		w.stage(p, "block"), w.stage(p, "http-request"), w.statisticsRules(p), w.stage(p, "request filter"), w.stage(p, "reqadd"), w.stage(p, "redirect"),
	}
}

// responseRules returns the lists of the backend and the frontend for a response, in HAProxy's order.
func (w *walk) responseRules(s *state, keys ...string) (lists [][]*rule) {
	for _, p := range slices.Compact([]*proxy{s.backend, w.frontend}) {
		for _, key := range keys {
			if p != nil && p.isHTTP() && w.http {
				lists = append(lists, w.ownRules(p, key))
			}
		}
	}
	return lists
}

// ownRules is like stage, but a backend leaves out the rules of defaults that it shares with the frontend.
func (w *walk) ownRules(p *proxy, key string) []*rule {
	rules := w.stage(p, key)
	if p != w.frontend && p.parent == w.frontend.parent {
		return rules[len(w.stage(p.parent, key)):]
	}
	return rules
}

// always returns a list with one rule that applies to every request.
func always(do func(sc *scope)) []*rule { return []*rule{{do: do}} }

func requiresConnect(f field) bool {
	return f.key == methodKey && f.is != nil && slices.Contains(f.is.exact, "CONNECT")
}

// switchRule converts `use_backend`. A name can contain samples.
func (c *converter) switchRule(p *proxy, l *line, name string) *rule {
	if len(l.unset) > 0 {
		l.Manual("%s.", sentence(unsetError(l.unset[0])))
		return nil
	}
	if c.computesBackends = c.computesBackends || strings.Contains(name, "%"); !strings.Contains(name, "%") {
		backend := c.backendNamed(l, name)
		r := &rule{role: switching, do: func(sc *scope) {
			if slices.ContainsFunc(sc.state.match.fields, requiresConnect) {
				l.Manual("The gateway is not a forward proxy and does not tunnel CONNECT requests. Send these clients to a TCP listener.")
			}
			sc.useBackend(backend)
		}}
		if backend.protects() {
			r.role = refusing
		}
		return r
	}
	return c.withCases(p, l, []string{name}, func(words []string) *rule {
		return &rule{role: diverting, do: func(sc *scope) {
			template, err := sc.template(words[0])
			name, isConstant := constant(template)
			switch backend := c.backends[name]; {
			case err != nil || !isConstant:
				l.Manual("Routes cannot compute the name of a service. Write one route for each backend.")
			case backend != nil:
				sc.useBackend(backend)
			default: // HAProxy then skips the other rules
				sc.useDefaultBackend()
			}
		}}
	})
}

// backendNamed returns a backend. For one that the files lack, it returns a backend without servers.
func (c *converter) backendNamed(l *line, name string) *proxy {
	if c.backends[name] == nil {
		c.backends[name] = &proxy{kind: "backend", name: name, missing: true}
	}
	if c.backends[name].missing {
		l.Manual("The backend %q is not defined. Import the directory with all files, or register the instances of its service.", name)
	}
	return c.backends[name]
}

// protects reports whether a backend refuses some requests.
func (p *proxy) protects() bool {
	if p.refuses == nil {
		refuses := len(p.servers) == 0 && !p.missing || slices.ContainsFunc(p.own, func(l *line) bool {
			return slices.ContainsFunc([]string{l.word(0), l.word(1), l.word(2)}, func(word string) bool {
				return slices.Contains([]string{"deny", "reject", "tarpit", "auth", "silent-drop", "block", "reqdeny", "reqideny"}, word) && l.word(0) != "stats"
			})
		})
		p.refuses = &refuses
	}
	return *p.refuses
}

func serverRule(p *proxy, l *line) *rule {
	at := slices.IndexFunc(p.servers, func(s *server) bool { return s.name == l.word(1) })
	if at < 0 {
		l.Manual("Routes cannot compute the name of an instance. Give each instance its own service and route.")
		return nil
	}
	return &rule{do: func(sc *scope) {
		l.Differs("The server is a service of its own. While it is down, its requests fail instead of going to the other servers.")
		sc.state.server = p.servers[at]
		sc.state.leave()
	}}
}

func (sc *scope) useDefaultBackend() {
	switch l := sc.frontend.settings["default_backend"]; {
	case sc.fallback != nil:
		sc.state.from = appended(sc.state.from, l)
		sc.useBackend(sc.fallback)
	case l != nil:
		l.Converted()
		sc.state.from = appended(sc.state.from, l)
		sc.useBackend(sc.backendNamed(l, l.word(1)))
	case sc.frontend.isBackend():
		sc.state.from = appended(sc.state.from, sc.frontend.head)
		sc.useBackend(sc.frontend)
	default:
		sc.state.from = appended(sc.state.from, sc.frontend.head)
		sc.respond(sc.errorPage(503), "unavailable")
	}
}

// useBackend goes on with the rules of a backend.
func (sc *scope) useBackend(p *proxy) {
	s := sc.state
	s.backend, p.used = p, true
	var lists [][]*rule
	if p != sc.frontend {
		p.servesHTTP = p.servesHTTP || sc.frontend.isHTTP() && !p.isFrontend()
		lists = append([][]*rule{sc.ownRules(p, "tcp-request content")}, sc.requestRules(p)...)
		if len(lists) > 1 {
			lists[2] = sc.ownRules(p, "http-request")
		}
		if mode := p.settings["mode"]; mode != nil && p.isHTTP() && !sc.http {
			err := errors.New("a TCP listener cannot apply the HTTP rules of this backend; give it a frontend with `mode http` and import again")
			if mode.Manual("%s.", sentence(err)); p.protects() {
				(&scope{walk: sc.walk, state: s, line: mode}).close(err)
			}
		}
	}
	s.run(append(lists, sc.stage(p, "use-server"), sc.portRules(p), always((*scope).forward))...)
}

// portRules separates the listeners if servers take their port from the listener.
func (w *walk) portRules(p *proxy) (rules []*rule) {
	if p.needsPort() {
		for _, l := range w.listeners {
			rules = append(rules, &rule{terms: onListeners(w.listenersOn(l.GetPort())), do: func(sc *scope) { sc.state.leave() }})
		}
	}
	return rules
}

func (w *walk) listenersOn(port uint32) (mask uint64) {
	for _, l := range w.listeners {
		if l.GetPort() == port {
			mask |= l.bit
		}
	}
	return mask
}

// forward sends the requests to the backend, and goes on with the rules for its responses.
func (sc *scope) forward() {
	s, p := sc.state, sc.state.backend
	if p.settings["disabled"] != nil || len(p.servers) == 0 && !p.missing && p.settings["dispatch"] == nil && sc.http {
		sc.respond(sc.errorPage(503), p.name)
		return
	}
	key := serviceKey{backend: p, only: s.server, http: sc.http}
	switch hosts := s.hostsForSNI(); {
	case !sc.http:
	case len(hosts) == 1:
		key.host = hosts[0]
	case len(hosts) > 1: // the server name of a service is constant, so each host gets its own
		var rules []*rule
		for _, host := range hosts[1:] {
			rules = append(rules, &rule{terms: []match{matching(hostKey, &text{exact: []string{host}}, false)}, do: (*scope).forward})
		}
		s.run(rules, always(func(sc *scope) {
			sc.state.match = sc.state.match.with(field{key: hostKey, is: &text{exact: hosts[:1]}})
			sc.forward()
		}))
		return
	}
	if p.needsPort() {
		key.port = sc.listeners[slices.IndexFunc(sc.listeners, func(l *listener) bool { return l.bit&s.match.listeners != 0 })].GetPort()
	}
	s.service, s.label = sc.serviceOf(key), p.name
	s.service.forwarded = true
	if sc.http {
		sc.addImplicitHeaders()
	}
	s.responding = true
	s.run(slices.Concat([][]*rule{sc.stage(p, "tcp-response content")},
		sc.responseRules(s, "http-response", "response filter", "rspadd"), sc.responseRules(s, "http-after-response"))...)
}

// respond ends the request with a response of the proxy, to which only `http-after-response` applies.
func (sc *scope) respond(answer *page, label string) {
	s := sc.state
	s.label, s.responding, s.service = label, true, nil
	if s.answer, s.redirect = answer, answer.redirect; answer.line != nil {
		s.from = appended(s.from, answer.line)
	}
	s.response = slices.Clip(answer.headers)
	s.run(sc.responseRules(s, "http-after-response")...)
}
