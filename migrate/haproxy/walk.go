package haproxy

import (
	"errors"
	"slices"
	"strings"
)

const (
	// maxRoutes bounds the routes of an import.
	maxRoutes = 10_000
	// A conditional rule that does not end a request repeats the routes that follow it. This stops
	// when such rules have been combined maxNested times, or when a frontend has maxSplitRoutes routes.
	maxNested      = 256
	maxSplitRoutes = 4000
	// shadowWindow is the number of first and of last routes with which a new one is compared.
	shadowWindow = 48
)

// role says what happens to a rule whose condition cannot be converted.
type role int

const (
	// Rules without a role are optional, and are left out.
	_ role = iota
	// refusing rules close the requests to which they might apply.
	refusing
	// diverting rules are refusing if the condition tells clients apart, and otherwise optional.
	diverting
	// switching rules are refusing if they take the requests that lack a credential, and otherwise optional.
	switching
	// cleansing rules apply to all requests to which they might apply.
	cleansing
)

// rule is a condition and an action.
type rule struct {
	line      *line
	condition *condition
	// terms replaces the condition in rules that the importer adds.
	terms []match
	do    func(sc *scope)
	role  role
	// unsupported is set instead of do for an action that cannot be converted.
	unsupported error
	// continues is set if the following rules still apply to the request.
	continues bool
	// redundant reports whether the gateway already does to these requests what the rule does.
	redundant func(w *walk, m match, s *state) bool
	// broadly replaces do. It changes all requests of a state if the rule might apply to some, which are those of m.
	broadly func(s *state, m match)
	// skipped runs instead of do if the condition cannot be converted.
	skipped func(s *state)
	// status is set for rules that a limit or an access policy can replace, and realm for `auth`.
	status uint32
	realm  string
}

// walk turns the rules of a frontend into routes of which the first match wins. It follows each rule
// with the requests that meet its condition, and goes on with the others: they are those that no
// route of that branch matches.
type walk struct {
	*converter
	frontend  *proxy
	listeners []*listener
	http      bool
	routes    []*route
	nested    int
	// fallback replaces the default backend if another backend stands in for it.
	fallback *proxy

	// domains has the domains under which ACLs match all server names.
	domains []string
	// readsProto is a test of the client's X-Forwarded-Proto, and readsClient is set if rules use the client's address.
	readsProto             *test
	readsClient, setsProto bool
}

func (w *walk) follow(s state) {
	for s.todo != nil && !w.exhausted() {
		at := s.todo
		if len(at.rules) == 0 {
			s.leave()
			continue
		}
		s.todo = &frame{at.rules[1:], at.next}
		if w.step(&s, at); s.match.listeners == 0 {
			return
		}
	}
	if !w.exhausted() {
		w.emit(&s)
	}
}

// evaluate returns the alternatives of a rule's condition, and the scope with what was found.
func (w *walk) evaluate(s *state, r *rule) ([]match, *scope) {
	sc := &scope{walk: w, state: s, line: r.line, widen: r.role == refusing || r.role == cleansing}
	if r.terms != nil {
		return r.terms, sc
	}
	terms := sc.terms(r.condition)
	// Only a refusal can become an access policy, so another rule for requests without a password fails too.
	lacks := sc.lacks || slices.ContainsFunc(terms, func(m match) bool { return m.guard != nil && m.guard.login })
	if r.role == diverting && (sc.protects || lacks) || r.role == switching && lacks {
		sc = &scope{walk: w, state: s, line: r.line, widen: true}
		terms = sc.terms(r.condition)
	}
	return terms, sc
}

// step applies the first rule of a frame to a state, and follows the branches that it creates.
func (w *walk) step(s *state, at *frame) {
	r := at.rules[0]
	w.spend(4)
	if r.line != nil {
		w.current = r.line
	}
	if s.pending != nil && r.readsPath() {
		s.todo = at
		s.push(w.rewriteCases(s.pending)...)
		return
	}
	terms, sc := w.evaluate(s, r)
	if r.unsupported != nil {
		sc.failure = r.unsupported
	}
	var branches []match
	for _, term := range terms {
		m, possible, err := w.and(s.match, term)
		if err != nil && possible {
			possible = sc.fail(err) != nil
		}
		if possible && m.guard != nil && !s.enforces(m.guard) && !m.guard.fits(r) {
			m.guard, possible = nil, sc.fail(errGuard) != nil
		}
		switch {
		case !possible || s.enforces(m.guard) || r.condition != nil && w.shadowed(m):
		case r.broadly != nil:
			r.broadly(s, m)
		case sc.failure == nil && r.redundant != nil && r.redundant(w, m, s):
			r.line.Converted()
		default:
			branches = append(branches, m)
		}
	}
	if r.broadly == nil {
		w.branch(sc, at, branches)
	}
}

// readsPath reports whether the condition of a rule tests the path.
func (r *rule) readsPath() bool {
	return r.condition.tests(func(t *test) bool { return slices.Contains([]string{"path", "url", "base"}, t.sample.name) })
}

func (w *walk) branch(sc *scope, at *frame, branches []match) {
	s, r := sc.state, at.rules[0]
	whole := slices.IndexFunc(branches, func(m match) bool { return w.covers(m, s) })
	if whole >= 0 && branches[whole].guard == nil {
		branches = branches[whole : whole+1]
	} else if len(branches) > 0 && r.line != nil && (r.continues || branches[0].guard != nil) && !w.maySplit(s) {
		if sc.fail(errTooManyRoutes); r.role == cleansing {
			branches = []match{s.match}
		} else if !sc.widen {
			branches = nil
		}
	}
	if sc.failure != nil && w.unconverted(sc, r, branches) {
		return
	}
	for _, m := range branches {
		next, all := s, w.covers(m, s)
		if !all {
			copied := *s
			next = &copied
		}
		if !w.enter(sc, next, at, m) || all {
			return
		}
		if r.continues {
			next.splits++
		}
		if w.follow(*next); w.coversListeners(m, s) {
			s.match.listeners &^= m.listeners
		}
	}
}

// covers reports whether a branch has all requests of a state.
func (w *walk) covers(m match, s *state) bool {
	m.guard = nil
	return w.within(s.match, m)
}

// coversListeners reports whether a branch has all requests of a state that arrive on its listeners.
func (w *walk) coversListeners(m match, s *state) bool {
	m.listeners = everything.listeners
	return w.covers(m, s)
}

// enter applies a rule to the state of a branch. It reports false if the work limit is reached.
func (w *walk) enter(sc *scope, s *state, at *frame, m match) bool {
	r, g := at.rules[0], m.guard
	if m.guard = nil; r.line != nil {
		r.line.Converted()
		if !r.continues && g == nil || !w.covers(m, s) {
			s.from = appended(s.from, append(slices.Clip(sc.used), r.line)...)
		}
	}
	w.spend(len(s.from)/8 + len(s.request)/4 + len(s.response)/4)
	s.match = m
	if g != nil {
		s.guards, s.todo = appended(s.guards, enforced{g, r, sc.used}), at // the rule's other alternatives still apply
	} else {
		r.do(&scope{walk: w, state: s, line: r.line})
	}
	return !w.exhausted()
}

var errTooManyRoutes = errors.New("the conditions of this and the preceding rules combine into too many routes; move the rule into a backend, or remove its condition")

func (w *walk) maySplit(s *state) bool {
	if s.splits > 0 {
		w.nested++
	}
	return len(w.routes) < maxSplitRoutes && (s.splits == 0 || w.nested <= maxNested)
}

// unconverted reports a rule whose condition cannot be converted, and whether that ends the rule.
func (w *walk) unconverted(sc *scope, r *rule, branches []match) bool {
	if r.line == nil { // the importer's own rule: without it the requests would go elsewhere
		sc.line = w.current
		sc.close(sc.failure)
		return true
	}
	switch {
	case r.role == cleansing:
		r.line.Manual("%s. Until then the rule applies to more requests than in HAProxy.", sentence(sc.failure))
		return false
	case !sc.widen:
		r.line.Manual("%s. Until then the rule is left out for these requests.", sentence(sc.failure))
		if r.skipped != nil {
			r.skipped(sc.state)
			return true
		}
		return false
	}
	for _, m := range branches {
		closed := *sc.state
		closed.match, closed.match.guard = m, nil
		(&scope{walk: w, state: &closed, line: r.line}).close(sc.failure)
	}
	return true
}

// close reports a rule that cannot be converted, and refuses the requests to which it applies. The
// routes that follow are still written, so that deleting the route opens them.
func (sc *scope) close(reason error) {
	if sc.http {
		sc.line.Manual("%s. Until then a route responds with 403 to the requests that the rule might apply to.", sentence(reason))
	} else {
		sc.line.Manual("%s. Until then the listener closes the connections that the rule might apply to.", sentence(reason))
	}
	sc.add(closedRoute(sc.state.match, appended(sc.state.from, sc.line)))
}

// shadowed reports whether an earlier route has all requests of a match. It only saves routes, so
// it looks at few of them.
func (w *walk) shadowed(m match) bool {
	if w.work > maxWork/10 {
		return false
	}
	m.guard = nil
	covers := func(r *route) bool { return !r.closed && w.within(m, r.match) }
	n := min(len(w.routes), shadowWindow)
	return slices.ContainsFunc(w.routes[:n], covers) || slices.ContainsFunc(w.routes[max(n, len(w.routes)-shadowWindow):], covers)
}

// reworded is a text for a note, which keeps the error that it reports.
type reworded struct {
	text  string
	cause error
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.cause }

// sentence returns an error whose text has a capital letter.
func sentence(err error) error {
	text := err.Error()
	first, _, _ := strings.Cut(text, " ")
	if strings.ContainsAny(first, "/._`\"") || first == "" {
		return err
	}
	return reworded{strings.ToUpper(text[:1]) + text[1:], err}
}
