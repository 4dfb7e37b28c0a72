package ir

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// guardedSuffixes returns GuardedFiles.Suffixed for the route at position n.
func (h Host) guardedSuffixes(n int) map[string][]string {
	r := h.Routes[n]
	suffixes := r.ServedFiles().GetSuffixes()
	if len(suffixes) == 0 {
		return nil
	}
	guarded := map[string][]string{}
	for _, suffix := range suffixes {
		var starts []string
		leaves := r.Compare == CompareExact || len(r.Rule.GetMatch().GetExcept().GetPaths()) > 0 ||
			r.Compare == CompareRegex && suffixChanges(r.Prefix, suffix, false)
		for at, other := range h.Routes {
			status := other.Rule.GetAnswer().GetStatus()
			if hides := status == 403 || status >= 400 && at < n; at == n || at > n && !leaves || !hides && !other.demandsMore(r) {
				continue
			}
			switch {
			case r.Compare == CompareExact:
				if name := r.Prefix + suffix; other.matchesPath(name) && (at > n || !other.matchesPath(r.Prefix)) && !takenBefore(h.Routes[:at], name) {
					starts = append(starts, name)
				}
			case other.Compare == CompareRegex:
				if at > n || suffixChanges(other.Prefix, suffix, true) {
					starts = append(starts, literalStart(other.Prefix))
				}
			case at > n || endsWithin(other.Prefix, suffix):
				starts = append(starts, other.Prefix)
			}
		}
		for _, level := range r.Policies.Access.GetLevels() {
			for _, rule := range level.GetDeny() {
				for _, path := range rule.GetPaths() {
					if endsWithin(path, suffix) {
						starts = append(starts, path)
					}
				}
			}
		}
		slices.Sort(starts)
		guarded[suffix] = slices.Compact(starts)
	}
	return guarded
}

// endsWithin reports whether a path can start with a prefix only because of its suffix.
func endsWithin(prefix, suffix string) bool {
	for n := range len(suffix) {
		if start, ok := strings.CutSuffix(prefix, suffix[:n+1]); ok && !strings.HasSuffix(start, "/") {
			return true
		}
	}
	return false
}

// suffixChanges reports whether appending a suffix to a path without a final slash may make an expression
// start to match, or with gains false, cease to match. If in doubt, it returns true.
func suffixChanges(expression, suffix string, gains bool) bool {
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return true
	}
	program, err := syntax.Compile(re.Simplify())
	if err != nil || len(program.Inst) > 1000 {
		return true
	}
	return slices.ContainsFunc(program.Inst, func(last syntax.Inst) bool {
		if len(last.Rune) == 0 || slices.Equal(last.Rune, []rune{'/'}) {
			return false
		}
		return acceptsFrom(program, last.Out, suffix) == gains && acceptsFrom(program, last.Out, "") != gains
	})
}

// acceptsFrom reports whether a program that has read a word character matches the rest of an ASCII text.
func acceptsFrom(program *syntax.Prog, start uint32, rest string) bool {
	seen := map[[2]int]bool{}
	var step func(pc uint32, at int) bool
	step = func(pc uint32, at int) bool {
		key := [2]int{int(pc), at}
		if seen[key] {
			return false
		}
		seen[key] = true
		before, next := 'a', rune(-1)
		if at > 0 {
			before = rune(rest[at-1])
		}
		if at < len(rest) {
			next = rune(rest[at])
		}
		switch inst := &program.Inst[pc]; inst.Op {
		case syntax.InstMatch:
			return next < 0
		case syntax.InstFail:
			return false
		case syntax.InstAlt, syntax.InstAltMatch:
			return step(inst.Out, at) || step(inst.Arg, at)
		case syntax.InstCapture, syntax.InstNop:
			return step(inst.Out, at)
		case syntax.InstEmptyWidth:
			return inst.MatchEmptyWidth(before, next) && step(inst.Out, at)
		default:
			return next >= 0 && inst.MatchRune(next) && step(inst.Out, at+1)
		}
	}
	return step(start, 0)
}
