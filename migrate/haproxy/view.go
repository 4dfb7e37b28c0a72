package haproxy

import (
	"cmp"
	"errors"
	"regexp/syntax"
	"slices"
	"strings"
)

type pathKind int

const (
	originalPath pathKind = iota
	// constantPath is `to`.
	constantPath
	// movedPath has `to` in place of its prefix `from`.
	movedPath
	// opaquePath is the result of a rewrite of which only the prefix `to` is known.
	opaquePath
)

// view describes a path in terms of the path that the client sent.
type view struct {
	kind     pathKind
	from, to string
	rewrite  *rewrite
}

// domain returns the paths that a rewrite changes.
func (r *rewrite) domain() *text {
	return wholeValue.expressions(false, []string{r.expression.String()})
}

// rewriteCases returns rules that separate the requests by what a pending rewrite does to them.
func (w *walk) rewriteCases(r *rewrite) []*rule { return w.composedCases(r, view{}) }

// composedCases returns rules that separate the requests by what a rewrite does to a path.
func (w *walk) composedCases(r *rewrite, path view) (rules []*rule) {
	w.current = r.line
	w.spend(100)
	add := func(paths *text, result view, err error) {
		f, possible, failed := w.beforeRewrite(field{key: pathKey, is: paths}, path)
		if !possible && failed == nil {
			return
		}
		if err = cmp.Or(err, failed); failed != nil {
			f = field{key: pathKey}
		}
		rules = append(rules, &rule{terms: []match{everything.with(f)}, continues: true, do: func(sc *scope) {
			if sc.state.leave(); err != nil {
				sc.line = r.line
				sc.close(err)
			} else {
				sc.state.path = result
			}
			sc.state.pending = nil
		}})
	}
	twice := errors.New("a route has one rewrite, and this one cannot be combined with the preceding one; merge them")
	moves, complete := r.moves()
	for _, m := range moves {
		if m.kind == constantPath {
			add(&text{exact: []string{m.from}}, m, nil)
		} else if result, ok := path.then(m); ok {
			add(&text{prefixes: []string{m.from}}, result, nil)
		} else {
			add(&text{prefixes: []string{m.from}}, path, twice)
		}
	}
	if !complete && path.kind == originalPath {
		add(r.domain(), view{kind: opaquePath, to: r.fixedPrefix(), rewrite: r}, nil)
	} else if !complete {
		add(r.domain(), path, twice)
	}
	return append(rules, always(func(sc *scope) { sc.state.pending = nil })...)
}

// then returns the view after a prefix is moved.
func (v view) then(move view) (view, bool) {
	if rest, ok := strings.CutPrefix(v.to, move.from); ok && v.kind != opaquePath {
		return view{kind: movedPath, from: v.from, to: move.to + rest}, true
	}
	rest, ok := strings.CutPrefix(move.from, v.to)
	return view{kind: movedPath, from: v.from + rest, to: move.to}, ok && v.kind != opaquePath
}

// fixedPrefix returns the text with which every result of a rewrite starts.
func (r *rewrite) fixedPrefix() string {
	if !strings.HasPrefix(r.expression.String(), "^") || hasAlternatives(r.expression.String()) {
		return ""
	}
	prefix, _, _ := strings.Cut(r.substitution, `\`)
	return prefix
}

// moves describes a rewrite as replacements of literal prefixes and paths, of which the first match
// applies. complete is false if it also changes other paths.
func (r *rewrite) moves() (moves []view, complete bool) {
	source, floating := strings.CutPrefix(r.expression.String(), "^.*?")
	source, anchored := strings.CutPrefix(source, "^")
	parsed, err := syntax.Parse(source, syntax.Perl)
	if err != nil || !floating && !anchored {
		return nil, false
	}
	starts, ok := beginnings(parsed)
	if !ok {
		return nil, false
	}
	slices.SortFunc(starts, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	const rest = "\x01\x02"
	for _, start := range slices.Compact(starts) {
		to, keepsRest := strings.CutSuffix(r.apply(start+rest), rest)
		open := r.expression.MatchString(start + rest)
		if open && strings.ContainsAny(to, rest) || open && !keepsRest {
			return nil, false
		}
		if exact := r.apply(start); r.expression.MatchString(start) && (!open || exact != to) {
			moves = append(moves, view{kind: constantPath, from: start, to: exact})
		}
		if open {
			moves = append(moves, view{kind: movedPath, from: start, to: to})
		}
	}
	return moves, !floating
}

// beginnings returns the texts that an expression matches if each `.*` at its end matches nothing.
// It fails if they are not a few literals.
func beginnings(r *syntax.Regexp) (all []string, ok bool) {
	const most = 16
	switch r.Op {
	case syntax.OpEmptyMatch, syntax.OpEndText:
		return []string{""}, true
	case syntax.OpLiteral:
		return []string{string(r.Rune)}, r.Flags&syntax.FoldCase == 0
	case syntax.OpStar:
		return []string{""}, r.Sub[0].Op == syntax.OpAnyCharNotNL && r.Flags&syntax.NonGreedy == 0
	case syntax.OpCapture:
		return beginnings(r.Sub[0])
	case syntax.OpQuest:
		all, ok = beginnings(r.Sub[0])
		return append(all, ""), ok
	case syntax.OpAlternate:
		for _, sub := range r.Sub {
			own, ok := beginnings(sub)
			if all = append(all, own...); !ok {
				return nil, false
			}
		}
		return all, len(all) <= most
	case syntax.OpConcat:
		all = []string{""}
		for i, sub := range r.Sub {
			own, ok := beginnings(sub)
			if !ok || len(all)*len(own) > most || i > 0 && hasOp(r.Sub[i-1], syntax.OpStar) && sub.Op != syntax.OpEndText {
				return nil, false
			}
			var longer []string
			for _, head := range all {
				for _, tail := range own {
					longer = append(longer, head+tail)
				}
			}
			all = longer
		}
		return all, true
	}
	return nil, false
}

// beforeRewrite turns a test of a rewritten path into one of the client's path, and reports whether
// a request can meet it.
func (c *converter) beforeRewrite(f field, path view) (field, bool, error) {
	if path.kind == originalPath {
		return f, true, nil
	}
	if path.kind == constantPath {
		return field{key: pathKey}, f.is.has(path.to), nil
	}
	results := &text{prefixes: []string{path.to}}
	if c.includes(f.is, results) {
		return field{key: pathKey}, true, nil
	}
	if !c.possible([]*text{f.is, results}, nil) {
		return f, false, nil
	}
	if path.kind == movedPath {
		if f.is = c.moved(f.is, path.from, path.to); f.is != nil {
			return f, f.is.size() > 0, nil
		}
	}
	return f, false, errRewritten
}
