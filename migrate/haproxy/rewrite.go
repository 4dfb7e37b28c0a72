package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// rewrite replaces the matches of an expression in the path, like the rewrite of a route.
type rewrite struct {
	line         *line
	expression   *regexp.Regexp
	substitution string
}

func (r *rewrite) apply(path string) string {
	var b strings.Builder
	end := 0
	for _, at := range r.expression.FindAllStringSubmatchIndex(path, -1) {
		groups := make([]string, len(at)/2)
		for i := range groups {
			if at[2*i] >= 0 {
				groups[i] = path[at[2*i]:at[2*i+1]]
			}
		}
		b.WriteString(path[end:at[0]] + expand(r.substitution, groups))
		end = at[1]
	}
	return b.String() + path[end:]
}

func newRewrite(expression, substitution string) (*rewrite, error) {
	if err := checkExpressions([]string{expression}); err != nil {
		return nil, err
	}
	compiled, err := regexp.Compile(orEscaped(expression))
	if err != nil {
		return nil, err
	}
	// HAProxy inserts nothing for a group that does not exist, whereas a route rejects it.
	substitution = backReference().ReplaceAllStringFunc(substitution, func(reference string) string {
		if reference[1] != '\\' && int(reference[1]-'0') > compiled.NumSubexp() {
			return ""
		}
		return reference
	})
	return &rewrite{expression: compiled, substitution: substitution}, nil
}

// replacing returns the rewrite that replaces the whole path if an expression matches a part of it.
func replacing(expression, substitution string) (*rewrite, error) {
	if err := checkExpressions([]string{expression}); err != nil {
		return nil, err
	}
	whole := grouped(expression)
	if !strings.HasPrefix(whole, "^") {
		if strings.HasPrefix(whole, "(.*)") || strings.HasPrefix(whole, ".*") {
			whole = "^" + whole
		} else {
			whole = "^.*?" + whole
		}
	}
	if _, ends := cutUnescaped(whole, "$"); !ends && !strings.HasSuffix(whole, ".*)") {
		whole += ".*"
	}
	return newRewrite(whole, substitution)
}

// regsub returns the rewrite for the converter of that name.
func regsub(c call) (*rewrite, error) {
	expression, substitution, flags := c.arg(0), c.arg(1), c.arg(2)
	if !strings.Contains(flags, "g") && (!strings.HasPrefix(expression, "^") || hasAlternatives(expression)) {
		expression, substitution = "^(.*?)"+grouped(expression), `\1`+renumbered(substitution, 1) // only the first match
	}
	if strings.Contains(flags, "i") {
		expression = "(?i)" + expression
	}
	return newRewrite(expression, substitution)
}

func renumbered(substitution string, by int) string {
	return backReference().ReplaceAllStringFunc(substitution, func(reference string) string {
		if reference[1] == '\\' {
			return reference
		}
		return `\` + strconv.Itoa(max(0, int(reference[1]-'0')+by))
	})
}

var errRewritten = errors.New("routes match the URL as the client sent it, and this test cannot be moved before the rewrite; test the original URL")

func (c *converter) rewriteRule(l *line, action string, args []string) *rule {
	withQuery := !strings.HasSuffix(action, "-path")
	return &rule{continues: true, role: diverting, do: func(sc *scope) {
		var r *rewrite
		var err error
		if strings.HasPrefix(action, "set-") {
			r, err = sc.parseSetPath(wordAt(args, 0), withQuery)
		} else {
			r, err = sc.parseReplacePath(wordAt(args, 0), wordAt(args, 1), withQuery)
		}
		sc.spend(50)
		if err != nil {
			sc.close(err)
		} else if r != nil {
			r.line = l
			sc.rewritePath(r)
		}
	}}
}

// substitution converts a format that has only constants.
func (sc *scope) substitution(format string) (string, error) {
	template, err := sc.template(format)
	text, isConstant := constant(template)
	if err == nil && !isConstant {
		err = errors.New("a route builds the path only from the path itself; use a Lua transform")
	}
	if err == nil && (strings.Contains(text, "://") && !strings.HasPrefix(text, "/") || strings.ContainsAny(text, " #")) {
		err = errors.New("a route's rewrite must result in a path; use `rewrite.host` and `rewrite.regex`")
	}
	return text, err
}

func (sc *scope) parseReplacePath(expression, format string, withQuery bool) (*rewrite, error) {
	substitution, err := sc.substitution(format)
	if err != nil {
		return nil, err
	}
	r, err := replacing(expression, substitution)
	switch {
	case err != nil:
		return nil, err
	case strings.Contains(substitution, "?"):
		return nil, errors.New("write the new query in `rewrite.substitution`, which keeps the request's own parameters")
	case !withQuery:
		return r, nil
	case !strings.HasSuffix(strings.TrimSuffix(expression, "$"), ".*)") || !strings.HasSuffix(substitution, `\`+strconv.Itoa(r.expression.NumSubexp())) ||
		strings.Contains(expression, `\?`):
		return nil, errors.New("a route's rewrite does not see the query; use replace-path and set-query, and import again")
	}
	sc.line.Differs("The expression is applied to the path alone, and the query is kept.")
	return r, nil
}

// parseSetPath converts a format that is constant, or that has the path once between constants.
func (sc *scope) parseSetPath(format string, withQuery bool) (*rewrite, error) {
	pieces := parseFormat(format)
	at := slices.IndexFunc(pieces, func(p piece) bool {
		return slices.Contains([]string{"path", "url"}, parseSample(cmp.Or(p.sample, tags[p.tag])).name)
	})
	if at < 0 {
		text, err := sc.substitution(format)
		path, query, _ := strings.Cut(text, "?")
		if withQuery {
			sc.state.query = &queryChange{line: sc.line, text: query, replaces: true}
		} else {
			path = strings.ReplaceAll(text, "?", "%3F")
		}
		if err != nil {
			return nil, err
		}
		return newRewrite("^.*$", strings.ReplaceAll(path, `\`, `\\`))
	}
	x := parseSample(cmp.Or(pieces[at].sample, tags[pieces[at].tag]))
	head, tail, _ := strings.Cut(format, pieces[at].source)
	if withQuery && x.name == "path" {
		if rest, keeps := strings.CutSuffix(tail, "?%[query]"); keeps {
			tail = rest
		} else {
			sc.state.query = &queryChange{line: sc.line, replaces: true}
		}
	}
	before, err1 := sc.substitution(head)
	after, err2 := sc.substitution(tail)
	switch {
	case cmp.Or(err1, err2) != nil:
		return nil, cmp.Or(err1, err2)
	case x.name == "url" && (!withQuery || after != "") || strings.ContainsAny(before+after, `?\`):
	case len(x.converters) == 0:
		return newRewrite("^(.*)$", before+`\1`+after)
	case after == "":
		return sc.chainedRewrite(x, before)
	}
	return nil, fmt.Errorf("a route's rewrite cannot express %s; use replace-path and import again", format)
}

// chainedRewrite applies the converters of a path one after the other, and then adds a prefix.
func (sc *scope) chainedRewrite(x sample, prefix string) (*rewrite, error) {
	var all []*rewrite
	for _, c := range x.converters {
		if c.name != "regsub" {
			return nil, fmt.Errorf("a route's rewrite has no equivalent of the converter %s; use a Lua transform", c.name)
		}
		r, err := regsub(c)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	if x.name == "url" {
		sc.line.Differs("The expression is applied to the path alone, and the query is kept.")
	}
	if prefix != "" {
		all = append(all, &rewrite{expression: regexp.MustCompile("^(.*)$"), substitution: prefix + `\1`})
	}
	var rules []*rule
	for _, r := range all {
		r.line = sc.line
		rules = append(rules, always(func(sc *scope) { sc.rewritePath(r) })...)
	}
	sc.state.push(rules...)
	return nil, nil
}

// rewritePath adds a rewrite to a state. The first one stays pending, since most routes need no more
// than its expression.
func (sc *scope) rewritePath(r *rewrite) {
	s := sc.state
	if !slices.Contains(s.from, r.line) {
		s.from = appended(s.from, r.line)
	}
	if moves, _ := r.moves(); slices.ContainsFunc(moves, func(m view) bool { return m.to == "" }) {
		r.line.Differs("If nothing is left of the path, the service receives the original path. HAProxy sends a malformed request.")
	}
	switch {
	case r.expression.String() == "^.*$" && !backReference().MatchString(r.substitution):
		s.path, s.pending = view{kind: constantPath, to: r.substitution}, nil
	case s.pending != nil:
		s.push(always(func(sc *scope) { sc.rewritePath(r) })...)
		s.push(sc.rewriteCases(s.pending)...)
	case s.path.kind == constantPath:
		s.path.to = r.apply(s.path.to)
	case s.path.kind != originalPath || s.query != nil && s.query.text != "":
		s.push(sc.composedCases(r, s.path)...)
	case sc.possibleField(append(s.match.field(pathKey).in(), r.domain()), nil):
		s.pending = r
	}
}

// queryChange is the query of a rewritten request.
type queryChange struct {
	line *line
	text string
	// replaces is set if the client's parameters are removed.
	replaces bool
	// appends is set if the text follows them.
	appends bool
}

func queryRule(l *line, format string) *rule {
	return &rule{continues: true, role: diverting, do: func(sc *scope) {
		sc.line = l
		rest, keeps := strings.CutSuffix(format, "&%[query]")
		appends := false
		if !keeps {
			rest, appends = strings.CutPrefix(format, "%[query]&")
			keeps = appends
		}
		text, err := sc.substitution(rest)
		if err != nil || strings.Contains(text, `\`) {
			sc.close(errors.New("a route can only replace the query with constant parameters, or add some; use a Lua transform"))
			return
		}
		if sc.state.pending != nil { // the query also changes where the expression does not match
			sc.state.push(always(queryRule(l, format).do)...)
			sc.state.push(sc.rewriteCases(sc.state.pending)...)
			return
		}
		change := &queryChange{line: l, text: text, replaces: !keeps, appends: appends}
		if earlier := sc.state.query; earlier != nil && keeps {
			if !earlier.replaces && earlier.appends != appends {
				sc.close(errors.New("a route adds parameters either before or after those of the request; use a Lua transform"))
				return
			}
			parts := []string{text, earlier.text}
			if appends {
				slices.Reverse(parts)
			}
			change.text, change.replaces = strings.Trim(strings.Join(parts, "&"), "&"), earlier.replaces
		}
		sc.state.query, sc.state.from = change, appended(sc.state.from, l)
	}}
}

// routeRewrite returns the rewrite of the route for a state, or nil.
func (s *state) routeRewrite() *pb.Rewrite {
	out := &pb.Rewrite{}
	switch r := cmp.Or(s.pending, s.path.rewrite); {
	case r != nil:
		out.Regex, out.Substitution = r.expression.String(), r.substitution
	case s.path.kind == constantPath:
		out.Path = cmp.Or(s.path.to, "/")
	case s.path.kind == movedPath:
		out.Regex, out.Substitution = "^"+regexp.QuoteMeta(s.path.from)+"(.*)", s.path.to+`\1`
	}
	if q := s.query; q != nil {
		if out.DropQuery = q.replaces; q.text != "" {
			if out.GetRegex() == "" {
				out.Regex, out.Substitution, out.Path = "^(.*)$", cmp.Or(out.GetPath(), `\1`), ""
			}
			out.Substitution += "?" + q.text
			out.AppendQuery = q.appends && !q.replaces
		}
	}
	if template, known := s.header("host"); changes(s.request, "host") && known {
		if host, isConstant := constant(template); isConstant {
			out.Host = host
		} else if template != "${authority}" {
			out.HostTemplate = template
		}
		for _, c := range s.request {
			if c.name == "host" {
				s.from = appended(s.from, c.line)
			}
		}
	}
	if proto.Size(out) == 0 {
		return nil
	}
	return out
}
