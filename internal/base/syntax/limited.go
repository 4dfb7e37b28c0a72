package syntax

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// The limits of every reader that expands aliases.
const (
	maxDepth = 100
	// aliasNodes and aliasBytes limit what the aliases of a text can add to it.
	aliasNodes = 100_000
	aliasBytes = 1 << 20
)

// Limited is File for a text without a file name. Its errors are of type *Error.
func Limited(b []byte) ([]*yaml.Node, error) {
	b, err := Text(b)
	if err != nil {
		return nil, err
	}
	all, err := unambiguous(joined(b))
	if err != nil {
		return nil, err
	}
	if err := withinLimits(all); err != nil {
		return nil, err
	}
	return all, plainAll(all)
}

// withinLimits limits nesting and what aliases expand to, so that walking the documents takes time
// in proportion to their text.
func withinLimits(documents []*yaml.Node) error {
	left := budget{nodes: aliasNodes, bytes: aliasBytes}
	for _, d := range documents {
		if err := left.walk(d, nil, 0); err != nil {
			return err
		}
	}
	return nil
}

// selfReference rejects an alias inside the node that it refers to. open has the enclosing nodes.
func selfReference(nodes []*yaml.Node, open map[*yaml.Node]bool) error {
	for _, n := range nodes {
		if open[n.Alias] {
			return fail(n.Line, "an alias refers to a node that contains it")
		}
		open[n] = true
		if err := selfReference(n.Content, open); err != nil {
			return err
		}
		delete(open, n)
	}
	return nil
}

// Canonical reads at most one document as Limited does, and returns it as YAML that every library
// decodes alike: in UTF-8, without aliases, and with quoted strings.
func Canonical(b []byte) ([]byte, error) {
	all, err := Limited(b)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	for _, d := range all[1:] {
		if len(d.Content) > 0 && d.Content[0].ShortTag() != "!!null" {
			return nil, failAt(d, "the file must contain only one document")
		}
	}
	quote(all[0])
	return yaml.Marshal(all[0])
}

func quote(n *yaml.Node) {
	n.Anchor, n.HeadComment, n.LineComment, n.FootComment = "", "", "", ""
	if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str" {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, c := range n.Content {
		quote(c)
	}
}

// budget is what aliases can still add.
type budget struct{ nodes, bytes int }

// walk visits a node as if its aliases were expanded. alias is the outermost alias that led to the
// node, or nil.
func (b *budget) walk(n, alias *yaml.Node, depth int) error {
	at := n
	if alias != nil {
		at, b.nodes, b.bytes = alias, b.nodes-1, b.bytes-len(n.Value)
	}
	switch {
	case b.nodes < 0 || b.bytes < 0:
		return failAt(at, "aliases expand to too much data: they can add at most %d values and %d bytes", aliasNodes, aliasBytes)
	case depth > maxDepth:
		return failAt(at, "nested more than %d levels deep, or an alias refers to itself", maxDepth)
	case n.Kind == yaml.AliasNode:
		return b.walk(n.Alias, at, depth+1)
	}
	for _, c := range n.Content {
		if err := b.walk(c, alias, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func failAt(n *yaml.Node, format string, args ...any) error {
	return &Error{Line: max(n.Line, 1), Column: n.Column, Text: fmt.Sprintf(format, args...)}
}
