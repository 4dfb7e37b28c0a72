package keyspace

import (
	"cmp"
	"math/rand/v2"
	"strings"
)

// spanTree finds the spans that contain a key without testing the others. It is an interval tree, balanced
// as a treap. nil is the empty tree.
type spanTree struct {
	span        Span
	group       *group
	left, right *spanTree
	priority    uint64
	// end is the highest To in the tree, or "" if a span has no upper end.
	end string
}

func (t *spanTree) compare(span Span) int {
	return cmp.Or(strings.Compare(span.From, t.span.From), strings.Compare(span.To, t.span.To))
}

func (t *spanTree) find(span Span) *group {
	for t != nil {
		switch c := t.compare(span); {
		case c < 0:
			t = t.left
		case c > 0:
			t = t.right
		default:
			return t.group
		}
	}
	return nil
}

// with sets the children of a node, and returns it.
func (t *spanTree) with(left, right *spanTree) *spanTree {
	t.left, t.right, t.end = left, right, t.span.To
	for _, child := range [...]*spanTree{left, right} {
		if child != nil && t.end != "" && (child.end == "" || child.end > t.end) {
			t.end = child.end
		}
	}
	return t
}

// insert adds a span that is not in the tree.
func (t *spanTree) insert(span Span, g *group) *spanTree {
	before, after := t.split(span)
	return before.join(&spanTree{span: span, group: g, priority: rand.Uint64(), end: span.To}).join(after)
}

// remove deletes a span that is in the tree.
func (t *spanTree) remove(span Span) *spanTree {
	switch c := t.compare(span); {
	case c < 0:
		return t.with(t.left.remove(span), t.right)
	case c > 0:
		return t.with(t.left, t.right.remove(span))
	default:
		return t.left.join(t.right)
	}
}

func (t *spanTree) split(at Span) (before, after *spanTree) {
	if t == nil {
		return nil, nil
	}
	if t.compare(at) < 0 {
		before, after = t.left.split(at)
		return before, t.with(after, t.right)
	}
	before, after = t.right.split(at)
	return t.with(t.left, before), after
}

// join appends a tree whose spans all sort later.
func (t *spanTree) join(after *spanTree) *spanTree {
	switch {
	case t == nil || after == nil:
		return cmp.Or(t, after)
	case t.priority > after.priority:
		return t.with(t.left, t.right.join(after))
	default:
		return after.with(t.join(after.left), after.right)
	}
}

// each calls fn for the spans that contain a key, until it returns false. It reports whether it never did.
func (t *spanTree) each(key string, fn func(*group) bool) bool {
	for ; t != nil && (t.end == "" || key < t.end); t = t.right {
		if !t.left.each(key, fn) {
			return false
		}
		if key < t.span.From {
			break
		}
		if (t.span.To == "" || key < t.span.To) && !fn(t.group) {
			return false
		}
	}
	return true
}

func (t *spanTree) walk(fn func(*group)) {
	for ; t != nil; t = t.right {
		t.left.walk(fn)
		fn(t.group)
	}
}
