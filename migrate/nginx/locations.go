package nginx

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// A level is what a block contributes to the handling of a request.
type level struct {
	script  []*node
	handler *node
	named   map[string]*node

	// The locations in the block, in the order in which they are tested. Early prefixes are those that
	// can keep the regular expressions from being tried.
	exact, early, regexes, late locations
	// barrier is a restrictive location for which no pattern could be found.
	barrier *node
}

type locations struct {
	list []location
	// found holds the results for constant paths.
	found map[string]int
}

type location struct {
	*node
	pattern *pattern
	// modifier is `=`, `^~`, `~`, `~*`, or empty.
	modifier string
	// addsSlash is set for the redirect from `/dir` to a proxied `/dir/`.
	addsSlash bool
	// widened is set if the pattern matches more paths than the location does.
	widened bool
}

// locationPath returns the modifier and the path of a location.
func locationPath(n *node) (modifier, path string) {
	if len(n.args) == 2 {
		return n.args[0], n.args[1]
	}
	for _, modifier := range []string{"=", "^~", "~*", "~"} {
		if path, ok := strings.CutPrefix(n.arg(0), modifier); ok {
			return modifier, path
		}
	}
	return "", n.arg(0)
}

func (c *converter) levelOf(block *node) *level {
	if l := c.levels[block]; l != nil {
		return l
	}
	l := &level{named: map[string]*node{}}
	c.levels[block] = l
	var static []location
	for _, n := range block.children {
		switch n.name {
		case "if", "set", "rewrite", "return", "break":
			l.script = append(l.script, n)
		case "location":
			static = c.addLocation(l, n, static)
		case "proxy_pass", "grpc_pass", "stub_status", "empty_gif":
			if block.name != "server" && l.handler == nil {
				l.handler = n
			}
		default:
			if runsCode(n) && (block.name != "server" || n.name == "passenger_enabled") {
				l.handler = n
			}
		}
	}
	c.sortLocations(l, static)
	return l
}

// addLocation adds a named location or a regular expression to a level, or any other location to static.
func (c *converter) addLocation(l *level, n *node, static []location) []location {
	modifier, path := locationPath(n)
	loc := location{node: n, modifier: modifier}
	var err error
	switch modifier {
	case "", "=", "^~":
		if modifier == "" && strings.HasPrefix(path, "@") {
			l.named[path] = n
			return static
		}
		if !strings.HasPrefix(path, "/") && path != "" && !environmentName().MatchString(path) {
			return static // it matches no path
		}
		if loc.pattern, err = c.literal(path, modifier == "=", true); err == nil && !environmentName().MatchString(path) {
			return append(static, loc)
		}
		path = ""
	case "~", "~*":
		if n.contains(restricts) {
			path = c.withFinalLineFeed(path, modifier == "~*")
		}
		if loc.pattern, err = c.compile(path, modifier == "~*", true); err == nil {
			l.regexes.list = append(l.regexes.list, loc)
			return static
		}
	default:
		err, path = errors.New("its modifier is not valid"), ""
	}
	if err != nil {
		n.Manual("The location is left out, because %v. Write routes for it, with `priority` and `match.except` in the place of a lookaround.", err)
	}
	if n.contains(restricts) {
		wider, err := c.compile(c.withFinalLineFeed(widen(path), modifier == "~*"), modifier == "~*", true)
		if err != nil || wider.matches("/") {
			l.barrier = n
		} else {
			l.regexes.list = append(l.regexes.list, location{node: n, pattern: wider, modifier: modifier, widened: true})
		}
	}
	return static
}

// restricts reports whether a directive keeps clients from something that another location might give them.
func restricts(n *node) bool {
	switch n.name {
	case "deny", "internal", "limit_req", "limit_conn", "ssi", missing:
		return true
	case "return":
		return n.arg(0) >= "400" && n.arg(0) < "600"
	}
	return runsCode(n) || (mayRestrict(n) || misspelledRule(n.name) != "") && n.arg(0) != "off"
}

func (c *converter) sortLocations(l *level, static []location) {
	paths, stops := map[string]bool{}, map[string]bool{}
	for _, loc := range static {
		paths[loc.pattern.lead] = true
		if loc.modifier == "^~" || loc.modifier == "" && loc.own("location") != nil {
			stops[loc.pattern.lead] = true
		}
	}
	slices.SortStableFunc(static, func(a, b location) int { return cmp.Compare(len(b.pattern.lead), len(a.pattern.lead)) })
	for _, loc := range static {
		path, isEarly := loc.pattern.lead, false
		for i := 0; i <= len(path) && len(stops) > 0; i++ {
			isEarly = isEarly || stops[path[:i]]
		}
		switch {
		case loc.modifier == "=":
			l.exact.list = append(l.exact.list, loc)
		case isEarly:
			l.early.list = append(l.early.list, loc)
		default:
			l.late.list = append(l.late.list, loc)
		}
		handler := c.levelOf(loc.node).handler
		if bare, ok := strings.CutSuffix(path, "/"); ok && bare != "" && !paths[bare] && handler != nil && strings.HasSuffix(handler.name, "_pass") {
			if p, err := c.literal(bare, true, true); err == nil {
				paths[bare] = true
				l.exact.list = append(l.exact.list, location{node: loc.node, pattern: p, modifier: "=", addsSlash: true})
			}
		}
	}
}

// pick returns the first of some locations that the path matches.
func (r *request) pick(among *locations) (found *location, decided bool) {
	index, decided := -1, true
	if path, isConstant := r.path.constant(); isConstant {
		var known bool
		if index, known = among.found[path]; !known {
			r.spend(len(among.list))
			index = slices.IndexFunc(among.list, func(l location) bool { return l.pattern.matches(path) })
			if among.found == nil {
				among.found = map[string]int{}
			}
			among.found[path] = index
		}
	} else if len(among.list) > 0 {
		index, decided = r.first(len(among.list), func(i int, w condition) []branch { return r.forkPath(w, r.path, among.list[i].pattern, false) })
	}
	if index < 0 {
		return nil, true
	}
	return &among.list[index], decided
}

// locate selects a location within a block as NGINX does. The result is final unless it is a prefix,
// which the regular expressions of an enclosing block can override.
func (r *request) locate(block *node) (found *location, final, decided bool) {
	l := r.levelOf(block)
	if found, decided = r.pick(&l.exact); found != nil {
		return found, true, decided
	}
	prefix, decided := r.pick(&l.early)
	if !decided {
		return prefix, true, false
	}
	if prefix != nil {
		prefix.Converted()
		if found, final, decided = r.locate(prefix.node); final || prefix.modifier == "^~" {
			return cmp.Or(found, prefix), final, decided
		}
		found = cmp.Or(found, prefix)
	}
	if l.barrier != nil {
		r.close(l.barrier)
	}
	if regex, decided := r.pick(&l.regexes); regex != nil {
		if !decided || regex.widened {
			return regex, true, decided
		}
		regex.Converted()
		r.capture(regex.pattern, r.path)
		nested, _, decided := r.locate(regex.node)
		return cmp.Or(nested, regex), true, decided
	}
	if found != nil {
		return found, false, true
	}
	found, decided = r.pick(&l.late)
	return found, !decided, decided
}

// search selects the location of the request.
func (r *request) search() {
	r.searches, r.block = false, r.server
	if r.hops++; r.hops > maxHops+1 {
		r.answer(500)
		return
	}
	found, _, decided := r.locate(r.server)
	if found == nil {
		return
	}
	if !decided {
		r.cannot(r.cause(), errors.New("no route can tell whether the path then matches the location at "+found.Position.String()))
		return
	}
	r.use(found.node)
	r.enter(found.node)
	switch internal := found.setting("internal"); {
	case found.widened:
		r.outcome = closing(r.when, found.node).outcome
	case internal != nil && !r.internal:
		r.fail(404)
	case found.addsSlash:
		r.redirect(found.node, 301, text(found.pattern.lead+"/"), r.query)
	default:
		// A rewrite to `/$1` can reach every location, so it does not explain an internal one with files.
		if head, rest := r.path.head(); head != "/" || len(rest) == 0 || r.levelOf(found.node).handler != nil {
			r.reached[found.node] = true
		}
		r.limitExcept(found.own("limit_except"))
	}
}

// limitExcept applies the settings for the methods that a `limit_except` block does not list.
func (r *request) limitExcept(n *node) {
	if n == nil {
		return
	}
	methods := strings.Fields(strings.ToUpper(strings.Join(n.args, " ")))
	if slices.Contains(methods, "GET") && !slices.Contains(methods, "HEAD") {
		methods = append(methods, "HEAD")
	}
	if r.test(func(w condition) []branch { return w.forkMethods(methods, true) }) != yes {
		r.use(n)
		r.enter(n)
	}
}
