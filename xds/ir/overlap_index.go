package ir

import (
	"iter"
	"regexp/syntax"
	"strings"

	"supercluster/xds/routing"
)

// The search for example requests tries at most this many routes of a host in total. Only
// expressions without a literal start can use that up, and then some warnings are missing.
const (
	baseTries     = 200_000
	triesPerRoute = 500
)

// pathIndex finds the routes of a host that can match a path, so that the warnings for all of them
// take linear time. It is filled on first use, and is not safe for concurrent use.
type pathIndex struct {
	routes []Route
	// byLead has the ascending positions of the routes, by their lead.
	byLead   map[string][]int
	matchers []*routing.Match
	tries    int
}

func (v Overlaps) indexOf(host string) *pathIndex {
	routes := v[strings.ToLower(host)]
	if len(routes) == 0 {
		return &pathIndex{}
	}
	if routes[0].index == nil {
		x := &pathIndex{routes, map[string][]int{}, make([]*routing.Match, len(routes)), baseTries + triesPerRoute*len(routes)}
		for n := range routes {
			lead := routes[n].lead()
			x.byLead[lead] = append(x.byLead[lead], n)
		}
		routes[0].index = x
	}
	return routes[0].index
}

// lead returns a string in lower case that all paths of a route start with. It is empty for `/`.
func (r Route) lead() string {
	text := r.Prefix
	if r.Compare == CompareRegex {
		text = ""
		if re, err := syntax.Parse(r.Prefix, syntax.Perl); err == nil {
			text, _ = leadingText(re)
		}
	}
	return strings.TrimSuffix(strings.ToLower(text), "/")
}

// leadingText returns the literal start of an expression, and whether that is all of it.
func leadingText(re *syntax.Regexp) (text string, whole bool) {
	switch re.Op {
	case syntax.OpLiteral, syntax.OpBeginText:
		return string(re.Rune), true
	case syntax.OpConcat, syntax.OpCapture:
		for _, sub := range re.Sub {
			more, whole := leadingText(sub)
			if text += more; !whole {
				return text, false
			}
		}
		return text, true
	default:
		return "", false
	}
}

// candidates yields the positions of the routes whose lead starts a path, in matching order.
func (x *pathIndex) candidates(path string) iter.Seq[int] {
	return func(yield func(int) bool) {
		var lists [][]int
		for lead := strings.ToLower(path); ; lead = lead[:len(lead)-1] {
			if list := x.byLead[lead]; list != nil {
				lists = append(lists, list)
			}
			if lead == "" {
				break
			}
		}
		for {
			first := -1
			for n, list := range lists {
				if len(list) > 0 && (first < 0 || list[0] < lists[first][0]) {
					first = n
				}
			}
			if first < 0 || !yield(lists[first][0]) {
				return
			}
			lists[first] = lists[first][1:]
		}
	}
}

// matches is Route.matches for the route at a position. It compiles each expression once.
func (x *pathIndex) matches(n int, q *routedRequest) bool {
	if x.matchers[n] == nil {
		m := x.routes[n].pathMatch()
		m.Conditions = x.routes[n].conditions()
		x.matchers[n] = &m
	}
	return x.matchers[n].Matches(q.method, q.path, q)
}
