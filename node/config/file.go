package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

// readFile takes the keys of a YAML or JSON file. All that is wrong with it is reported, one problem for each line.
func readFile(s *Server, path string, data []byte) error {
	root, err := parse(path, data)
	if err != nil {
		return err
	}
	r := &reader{server: s, path: path, fields: Fields(), seen: map[string]bool{}}
	if root != nil {
		r.mapping("", root)
	}
	if len(r.problems) == 0 {
		return nil
	}
	return fault.List(fault.Invalid, r.problems)
}

// parse gives the top mapping of a file; nil for an empty one.
func parse(path string, data []byte) (*yaml.Node, error) {
	read := syntax.File
	if filepath.Ext(path) == ".json" {
		read = syntax.JSON
	}
	documents, err := read(path, data)
	switch {
	case err != nil:
		return nil, err
	case len(documents) > 1:
		return nil, fault.New(fault.Invalid, "%s: contains more than one document", path)
	case len(documents) == 0 || len(documents[0].Content) == 0: // nothing but comments
		return nil, nil
	}
	return documents[0].Content[0], nil
}

// reader walks a file.
type reader struct {
	server   *Server
	path     string
	fields   []Field
	seen     map[string]bool // keys, in full: one may stand at the top or in its group
	problems []string
}

func (r *reader) problem(n *yaml.Node, format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf("%s:%d: ", r.path, n.Line)+fmt.Sprintf(format, args...))
}

// mapping takes the keys of a mapping whose own key is prefix, "" for the top.
func (r *reader) mapping(prefix string, n *yaml.Node) {
	if n.Kind != yaml.MappingNode {
		if n.Tag == "!!null" {
			return // "listen:" with nothing below
		}
		r.problem(n, "%s must be a mapping of keys to values", orTop(prefix))
		return
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		name := key.Value
		if prefix != "" {
			name = prefix + "." + name
		}
		if r.seen[name] {
			r.problem(key, "%s is specified twice", name)
			continue
		}
		r.seen[name] = true
		r.value(name, key, value)
	}
}

func (r *reader) value(name string, key, value *yaml.Node) {
	if i := slices.IndexFunc(r.fields, func(f Field) bool { return f.Key == name }); i >= 0 {
		r.field(r.fields[i], value)
		return
	}
	if slices.ContainsFunc(r.fields, func(f Field) bool { return strings.HasPrefix(f.Key, name+".") }) {
		r.mapping(name, value)
		return
	}
	if odd := syntax.OddCharacter(name); odd != "" {
		r.problem(key, "unknown key %q; %s", name, odd)
		return
	}
	if near := Nearest(name, r.known()); near != "" {
		r.problem(key, "unknown key %q; did you mean %q?", name, near)
		return
	}
	r.problem(key, "unknown key %q; `supercluster server config` prints all keys", name)
}

// known lists the keys and the groups they stand in.
func (r *reader) known() []string {
	var names []string
	for _, f := range r.fields {
		names = append(names, f.Key)
		if group, _, ok := strings.Cut(f.Key, "."); ok && !slices.Contains(names, group) {
			names = append(names, group)
		}
	}
	return names
}

func (r *reader) field(f Field, n *yaml.Node) {
	if n.Tag == "!!null" {
		return // "key:" with nothing behind it keeps the default
	}
	var values []string
	switch {
	case f.kind == kindMap && n.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			values = append(values, n.Content[i].Value+"="+n.Content[i+1].Value)
		}
	case f.kind == kindList && n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			if item.Kind != yaml.ScalarNode {
				r.problem(item, "%s: each item must be a string", f.Key)
				return
			}
			values = append(values, item.Value)
		}
	case !f.List() && n.Kind == yaml.ScalarNode:
		values = []string{n.Value}
	default:
		r.problem(n, "%s must be %s", f.Key, f.kind)
		return
	}
	if err := f.set(r.server, values); err != nil {
		if odd := syntax.OddCharacter(strings.Join(values, "")); odd != "" {
			err = fmt.Errorf("%w; %s", err, odd)
		}
		r.problem(n, "%s: %v", f.Key, err)
	}
}

// String says what a value of the kind is.
func (k kind) String() string {
	return [...]string{"a string", "a number", "true or false", "a list", "a mapping of names to addresses"}[k]
}

func orTop(prefix string) string {
	if prefix == "" {
		return "the file"
	}
	return prefix
}
