package nginx

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/migrate/conversion"
)

// A node is a directive in its place in the configuration. The nodes of a file that is included
// several times share their verdicts.
type node struct {
	*conversion.Directive
	name     string
	args     []string
	isBlock  bool
	children []*node
	parent   *node

	byName map[string][]*node
	// barrier is a child that may restrict access and cannot be converted.
	barrier *node
	// trusted caches the arguments of the set_real_ip_from directives in the block.
	trusted string
	// secret is set if the report hides an argument.
	secret bool
}

// implicit returns a block that a fragment leaves out. It does not appear in the report.
func implicit(name string) *node {
	return &node{Directive: &conversion.Directive{}, name: name, isBlock: true}
}

func (n *node) adopt(children ...*node) {
	if n.byName == nil {
		n.byName = map[string][]*node{}
	}
	for _, child := range children {
		child.parent = n
		n.children = append(n.children, child)
		n.byName[child.name] = append(n.byName[child.name], child)
	}
}

// arg returns an argument, or "" if the node or the argument does not exist.
func (n *node) arg(i int) string {
	if n == nil || i < 0 || i >= len(n.args) {
		return ""
	}
	return n.args[i]
}

func (n *node) last() string { return n.arg(len(n.args) - 1) }

func (n *node) has(word string) bool { return slices.Contains(n.args, word) }

// option returns the value of an argument of the form NAME=VALUE.
func (n *node) option(name string) string {
	for _, a := range n.args {
		if value, ok := strings.CutPrefix(a, name+"="); ok {
			return value
		}
	}
	return ""
}

// own returns the first directive of the block with this name, or nil.
func (n *node) own(name string) *node {
	if all := n.byName[name]; len(all) > 0 {
		return all[0]
	}
	return nil
}

// holder returns the nearest block that has one of the directives, or nil. NGINX inherits a
// directive only into blocks that do not have it.
func (n *node) holder(names ...string) *node {
	for ; n != nil; n = n.parent {
		if slices.ContainsFunc(names, func(name string) bool { return len(n.byName[name]) > 0 }) {
			return n
		}
	}
	return nil
}

// inherited returns the directives with this name that are in effect in the block.
func (n *node) inherited(name string) []*node {
	if h := n.holder(name); h != nil {
		return h.byName[name]
	}
	return nil
}

// setting returns the directive that is in effect in the block, or nil, and counts it as converted.
func (n *node) setting(name string) *node {
	all := n.inherited(name)
	if len(all) == 0 {
		return nil
	}
	all[0].Converted()
	return all[0]
}

// enabled reports whether a switch that is off by default is on.
func (n *node) enabled(name string) bool { return strings.EqualFold(n.setting(name).arg(0), "on") }

// disabled reports whether a switch that is on by default is off.
func (n *node) disabled(name string) bool { return strings.EqualFold(n.setting(name).arg(0), "off") }

// within returns the nearest enclosing block with this name, which can be the node itself, or nil.
func (n *node) within(name string) *node {
	for n != nil && (n.name != name || !n.isBlock) {
		n = n.parent
	}
	return n
}

// contains reports whether a directive at any depth below the node meets a condition.
func (n *node) contains(meets func(*node) bool) bool {
	return slices.ContainsFunc(n.children, func(child *node) bool { return meets(child) || child.contains(meets) })
}

// holdsData reports whether the block has entries instead of directives.
func (n *node) holdsData() bool {
	return n.isBlock && slices.Contains([]string{"map", "geo", "types", "split_clients", "charset_map", "match", "geoip2"}, n.name)
}

// directives returns the distinct entries in the report for some nodes.
func directives(nodes []*node) []*conversion.Directive {
	var all []*conversion.Directive
	seen := map[*conversion.Directive]bool{}
	for _, n := range nodes {
		if n != nil && n.Line > 0 && !seen[n.Directive] {
			seen[n.Directive] = true
			all = append(all, n.Directive)
		}
	}
	return all
}

// with appends to a copy of a list, which other branches of a request may share.
func with[T any](list []T, more ...T) []T { return append(slices.Clip(list), more...) }

// parseSize parses a size such as `10m`.
func parseSize(s string) (uint64, bool) {
	shift := 0
	if s != "" {
		if shift = 10 * (1 + strings.Index("kmg", strings.ToLower(s[len(s)-1:]))); shift > 0 {
			s = s[:len(s)-1]
		}
	}
	n, err := strconv.ParseUint(s, 10, 63-shift)
	return n << shift, err == nil
}

const day = 24 * time.Hour

var timeUnits = map[string]time.Duration{
	"ms": time.Millisecond, "": time.Second, "s": time.Second, "m": time.Minute, "h": time.Hour, "d": day, "w": 7 * day, "M": 30 * day, "y": 365 * day,
}

// parseTime parses a time such as `1h 30m`. It returns at most 100 years.
func parseTime(s string) (time.Duration, bool) {
	const longest = 100 * 365 * day
	var sum time.Duration
	for rest := s; rest != ""; {
		afterNumber := strings.TrimLeft(rest, "0123456789")
		next := strings.TrimLeft(afterNumber, "mshdwMy")
		n, err := strconv.ParseInt(rest[:len(rest)-len(afterNumber)], 10, 64)
		unit := timeUnits[afterNumber[:len(afterNumber)-len(next)]]
		if err != nil || unit == 0 {
			return 0, false
		}
		sum = min(longest, sum+time.Duration(min(n, int64(longest/unit)))*unit)
		rest = strings.TrimLeft(next, " ")
	}
	return sum, s != ""
}

// parseStatus parses an HTTP status code.
func parseStatus(s string) (uint32, bool) {
	n, err := strconv.ParseUint(s, 10, 32)
	return uint32(n), err == nil && n >= 200 && n <= 599
}
