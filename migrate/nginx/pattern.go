package nginx

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"supercluster/migrate/conversion"
	"supercluster/registry/valid"
)

// A pattern is a set of paths, hosts or header values. Equal patterns are the same pointer.
type pattern struct {
	// whole matches an entire value. replace does too, and gives the groups the values that NGINX does.
	whole, replace string
	// lead is the text that all values start with. With exact, it is the only value. With prefix, any
	// text can follow it.
	lead          string
	exact, prefix bool
	// tail is the group that holds everything after lead, or 0.
	tail int
	// names are the names of the groups, by number.
	names []string
	// overreads is set if a group also holds what a lookahead has examined.
	overreads bool
	// unless holds the values that a negative lookahead excludes.
	unless *pattern

	tree *syntax.Regexp
	re   *regexp.Regexp
	prog *syntax.Prog
}

type patternKey struct {
	source       string
	fold, isPath bool
}

type compiled struct {
	*pattern
	err error
}

// compile translates an expression of NGINX, which can match any part of a value. A pattern for paths
// also matches the percent-encoded forms of its characters, because NGINX decodes paths first.
func (c *converter) compile(source string, fold, isPath bool) (*pattern, error) {
	key := patternKey{source, fold, isPath}
	got, known := c.patterns[key]
	if !known {
		c.spend(100)
		got.pattern, got.err = c.translate(key)
		c.patterns[key] = got
	}
	return got.pattern, got.err
}

// literal returns the pattern for a text, or for all values that start with it. Group 1 of a prefix is the rest.
func (c *converter) literal(text string, exact, isPath bool) (*pattern, error) {
	if exact {
		return c.compile("^"+regexp.QuoteMeta(text)+"$", false, isPath)
	}
	return c.compile("^"+regexp.QuoteMeta(text)+"(.*)", false, isPath)
}

func (c *converter) translate(key patternKey) (*pattern, error) {
	if len(key.source) > valid.MaxPath {
		return nil, fmt.Errorf("it is longer than %d characters", valid.MaxPath)
	}
	source, excluded := withoutLookahead(key.source)
	spelled := withoutFinalLookaheads(source)
	overreads := spelled != source
	source = spelled
	plain := scan(source, false)
	flags := ""
	if key.fold {
		flags = "(?i)"
	}
	tree, err := syntax.Parse(flags+plain.text, syntax.Perl)
	if err != nil {
		if e, ok := errors.AsType[*syntax.Error](err); ok {
			err = errors.New(e.Code.String())
		}
		if slices.ContainsFunc(conversion.Tokens(source), func(t string) bool { return t == "(?<=" || t == "(?<!" }) {
			err = errors.New("it has a lookbehind")
		} else if slices.ContainsFunc(conversion.Tokens(source), func(t string) bool { return t == "(?=" || t == "(?!" }) {
			err = errors.New("it has a lookahead")
		}
		return nil, fmt.Errorf("it is not RE2: %w", err)
	}
	p := &pattern{tree: tree, names: plain.names, overreads: overreads}
	p.analyze()
	start, body, end := anchor(scan(source, key.isPath))
	p.whole, p.replace = flags+start+body+end, flags+"^"+strings.Replace(start, "*", "*?", 1)+body+end+"$"
	if p.whole == "" {
		p.whole = "^$"
	}
	if valid.Regexp("", p.replace) != nil {
		return nil, errors.New("it is too large for the gateway, or contains a control character")
	}
	if excluded != "" {
		p.exact, p.prefix = false, false
		p.unless, err = c.compile(excluded, key.fold, key.isPath)
	}
	return p, err
}

// anchor returns what must precede and follow an expression so that it matches entire values.
func anchor(s scanned) (start, body, end string) {
	if s.alternates {
		return ".*", "(?:" + s.text + ")", ".*"
	}
	body, anchored := strings.CutPrefix(s.text, "^")
	if anchored && strings.IndexAny(body, "*+?{") == 0 {
		body, anchored = s.text, false
	}
	if !anchored && !strings.HasPrefix(body, ".*") && !strings.HasPrefix(body, "(.*)") {
		start = ".*"
	}
	escaped := func(suffix string) bool {
		rest := strings.TrimSuffix(body, suffix)
		return (len(rest)-len(strings.TrimRight(rest, `\`)))%2 == 1
	}
	switch {
	case strings.HasSuffix(body, "$") && !escaped("$"):
		body = strings.TrimSuffix(body, "$")
	case strings.HasSuffix(body, ".*") && !escaped(".*"), strings.HasSuffix(body, "(.*)") && !escaped("(.*)"):
	default:
		end = ".*"
	}
	return start, body, end
}

func sequence(re *syntax.Regexp) []*syntax.Regexp {
	if re.Op == syntax.OpConcat {
		return re.Sub
	}
	return []*syntax.Regexp{re}
}

// repeatsAnything reports whether an expression is a greedy `.*`, or `.+` if op says so, possibly in a group.
func repeatsAnything(re *syntax.Regexp, op syntax.Op) bool {
	if re.Op == syntax.OpCapture {
		re = re.Sub[0]
	}
	return re.Op == op && re.Flags&syntax.NonGreedy == 0 && (re.Sub[0].Op == syntax.OpAnyCharNotNL || re.Sub[0].Op == syntax.OpAnyChar)
}

// analyze recognizes the expressions that are a text, a prefix, or a prefix and a group.
func (p *pattern) analyze() {
	rest := sequence(p.tree)
	if rest[0].Op == syntax.OpBeginText {
		rest = rest[1:]
	} else if !repeatsAnything(rest[0], syntax.OpStar) {
		return
	}
	if len(rest) > 0 && rest[0].Op == syntax.OpLiteral {
		if text := string(rest[0].Rune); rest[0].Flags&syntax.FoldCase == 0 || strings.ToLower(text) == strings.ToUpper(text) {
			p.lead, rest = text, rest[1:]
		}
	}
	ends := len(rest) > 0 && rest[len(rest)-1].Op == syntax.OpEndText
	if ends {
		rest = rest[:len(rest)-1]
	}
	switch len(rest) {
	case 0:
		p.exact, p.prefix = ends, !ends
	case 1:
		p.prefix = repeatsAnything(rest[0], syntax.OpStar)
		if rest[0].Op != syntax.OpCapture {
			return
		}
		inner := sequence(rest[0].Sub[0])
		if last := inner[len(inner)-1]; ends || repeatsAnything(last, syntax.OpStar) || repeatsAnything(last, syntax.OpPlus) {
			p.tail = rest[0].Cap
		}
	}
}

// groups returns the groups of a value, or nil if it does not match.
func (p *pattern) groups(text string) []string {
	if !strings.HasPrefix(text, p.lead) || p.unless != nil && p.unless.matches(text) {
		return nil
	}
	if p.re == nil {
		p.re = regexp.MustCompile(p.replace) // translate has checked it
	}
	return p.re.FindStringSubmatch(text)
}

func (p *pattern) matches(text string) bool {
	switch {
	case p.exact:
		return text == p.lead
	case p.prefix:
		return strings.HasPrefix(text, p.lead)
	}
	return p.groups(text) != nil
}

// takesRest reports whether a group is the `(.*)` or `(.+)` that ends the pattern.
func (p *pattern) takesRest(group int) bool {
	parts := slices.DeleteFunc(slices.Clone(sequence(p.tree)), func(re *syntax.Regexp) bool { return re.Op == syntax.OpEndText })
	last := parts[len(parts)-1] // there is a group
	if last.Op != syntax.OpCapture || last.Cap != group {
		return false
	}
	inner := sequence(last.Sub[0])
	return repeatsAnything(inner[len(inner)-1], syntax.OpStar) || repeatsAnything(inner[len(inner)-1], syntax.OpPlus)
}

// language returns an expression that matches at least all values of a group.
func (p *pattern) language(group int) string {
	for _, re := range sequence(p.tree) {
		if re.Op == syntax.OpCapture && re.Cap == group && !hasAssertion(re) {
			return "(?:" + re.Sub[0].String() + ")"
		}
	}
	return ".*"
}

func hasAssertion(re *syntax.Regexp) bool {
	return re.Op >= syntax.OpBeginLine && re.Op <= syntax.OpNoWordBoundary || slices.ContainsFunc(re.Sub, hasAssertion)
}

// A scanned expression is in the syntax of RE2, without group names.
type scanned struct {
	text       string
	names      []string
	alternates bool // it has a `|` outside all groups
}

func opensGroup(t string) bool { return t[0] == '(' && !strings.HasSuffix(t, ")") }

func scan(source string, encode bool) scanned {
	s, depth := scanned{names: []string{""}}, 0
	var b strings.Builder
	all := conversion.Tokens(source)
	for i, t := range all {
		switch {
		case opensGroup(t):
			depth++
			if name := strings.Trim(strings.TrimPrefix(t, "(?P"), "(?<>'"); t == "(" || len(t) > 4 && strings.ContainsAny(t, ">'") {
				t, s.names = "(", append(s.names, strings.ToLower(name))
			}
		case t == ")":
			depth--
		case t == "|":
			s.alternates = s.alternates || depth == 0
		case t == `\Z`:
			t = "$"
		case encode:
			t = orEncoded(t, all[i+1:])
		}
		b.WriteString(t)
	}
	s.text = b.String()
	return s
}
