package syntax

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// Limits of Limited.
const (
	maxDepth = 100
	// aliasNodes and aliasBytes limit what the aliases of a text can add to it.
	aliasNodes = 100_000
	aliasBytes = 1 << 20
)

// Limited is File for a text that is not trusted. It limits nesting and what aliases expand to, so
// that walking the result takes time in proportion to the text. Its errors are of type *Error.
func Limited(b []byte) ([]*yaml.Node, error) {
	b, err := Text(b)
	if err != nil {
		return nil, err
	}
	all, err := unambiguous(joined(b))
	if err != nil {
		return nil, err
	}
	left := budget{nodes: aliasNodes, bytes: aliasBytes}
	for _, d := range all {
		if err := left.walk(d, nil, 0); err != nil {
			return nil, err
		}
	}
	return all, plainAll(all)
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
