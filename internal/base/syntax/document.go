package syntax

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
)

// Documents reads a file of JSON, one text or several in a row, or of YAML. Aliases and merge keys are replaced by what they stand for, a key
// is text, and none stands twice in a map. Nesting and aliases are limited. Errors name the file.
func Documents(file string, b []byte) ([]*yaml.Node, error) {
	return plainIn(file, b, anyOf, func(e *Error) string { return e.Text })
}

// JSON reads a file that must be JSON.
func JSON(file string, b []byte) ([]*yaml.Node, error) {
	return plainIn(file, b, readJSON, (*Error).Advice)
}

func plainIn(file string, b []byte, read func([]byte) ([]*yaml.Node, error), text func(*Error) string) ([]*yaml.Node, error) {
	b, err := Text(b)
	var all []*yaml.Node
	if err == nil {
		all, err = read(joined(b))
	}
	if err == nil {
		if err = withinLimits(all); err != nil {
			err = cmp.Or(selfReference(all, map[*yaml.Node]bool{}), err)
		}
	}
	if err == nil {
		err = plainAll(all)
	}
	var wrong *Error
	if errors.As(err, &wrong) {
		return nil, fault.New(fault.Invalid, "%s:%d: %s", file, wrong.Line, text(wrong))
	}
	return all, err
}

// anyOf takes JSON or YAML.
func anyOf(b []byte) ([]*yaml.Node, error) {
	start := bytes.TrimSpace(b)
	if len(start) == 0 || start[0] != '{' && start[0] != '[' {
		return YAML(b)
	}
	all, wrong := readJSON(b)
	if wrong == nil {
		return all, nil
	}
	all, err := YAML(b)
	if err != nil && meantAsJSON(b) {
		return nil, wrong
	}
	return all, err
}

// quotedStart matches brackets and then a quoted key or a comment, as YAML rarely begins.
var quotedStart = regexp.MustCompile(`^\s*[\[{][\s\[{]*("|//|/\*)`)

func meantAsJSON(b []byte) bool { return quotedStart.Match(b) && !bytes.Contains(b, []byte("\n---")) }

func plainAll(documents []*yaml.Node) error {
	p := plain{}
	for _, d := range documents {
		if _, err := p.node(d); err != nil {
			return err
		}
	}
	return nil
}

// plain replaces aliases and merge keys in place. It holds the finished nodes. The documents must have
// passed withinLimits, which rules out cycles.
type plain map[*yaml.Node]bool

func (p plain) node(n *yaml.Node) (*yaml.Node, error) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if p[n] {
		return n, nil
	}
	for i, c := range n.Content {
		var err error
		if n.Content[i], err = p.node(c); err != nil {
			return nil, err
		}
	}
	p[n] = true
	if n.Kind != yaml.MappingNode {
		return n, nil
	}
	return n, merge(n)
}

// merge puts the pairs of maps that are merged in behind the map's own, which win; of several maps the first wins.
func merge(n *yaml.Node) error {
	var own, merged []*yaml.Node
	keys := map[string]bool{}
	add := func(key, value *yaml.Node) bool {
		if keys[key.Value] {
			return false
		}
		keys[key.Value] = true
		own = append(own, key, value)
		return true
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch {
		case key.Kind == yaml.MappingNode && key.Style == yaml.FlowStyle && n.Style == yaml.FlowStyle:
			return fail(key.Line, "a key must be a string (render the template first, or quote a value that starts with {{)")
		case key.Kind != yaml.ScalarNode:
			return fail(key.Line, "a key must be a string")
		case key.ShortTag() != "!!merge":
			if !add(key, value) {
				return twice(key)
			}
		case value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		default:
			merged = append(merged, value)
		}
	}
	for _, m := range merged {
		if m.Kind != yaml.MappingNode {
			return fail(m.Line, "only maps can be merged")
		}
		for i := 0; i+1 < len(m.Content); i += 2 {
			add(m.Content[i], m.Content[i+1])
		}
	}
	n.Content = own
	return nil
}

func twice(key *yaml.Node) error {
	if key.Value == "kind" && key.Column == 1 {
		return fail(key.Line, "kind is specified twice (separate documents with a --- line)")
	}
	return fail(key.Line, "%s is specified twice", key.Value)
}
