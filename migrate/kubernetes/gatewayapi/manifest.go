package gatewayapi

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/migrate/conversion"
)

// The limits on manifests. They are counted after aliases are expanded.
const (
	maxFields = 2_000_000
	maxDepth  = 100
)

// Manifests holds the objects of the files that Import converts. The zero value is empty.
type Manifests struct {
	objects []*object
	fields  int
}

// Add parses the YAML or JSON of a file.
func (r *Manifests) Add(file string, data []byte) error {
	documents, err := syntax.File(file, data)
	if err != nil {
		return err
	}
	for _, d := range documents {
		for _, node := range d.Content {
			root, err := r.convert(file, node, 0)
			if err != nil {
				return err
			}
			if err := r.add(root, "", ""); err != nil {
				return err
			}
		}
	}
	return nil
}

// convert returns the field for a node, or nil for null.
func (r *Manifests) convert(file string, n *yaml.Node, depth int) (f *field, err error) {
	at := conversion.Position{File: file, Line: n.Line}
	if r.fields++; r.fields > maxFields || depth > maxDepth {
		return nil, fault.New(fault.Invalid, "%s: the manifests have more than %d fields or %d levels, counting aliases", at, maxFields, maxDepth)
	}
	switch {
	case n.Kind == yaml.AliasNode:
		return r.convert(file, n.Alias, depth+1)
	case n.Kind == yaml.MappingNode:
		return r.mapping(at, n, depth)
	case n.Kind == yaml.SequenceNode:
		f = &field{at: at, isList: true}
	case n.Tag != "!!null":
		f = &field{at: at, text: n.Value, isValue: true}
	}
	for _, item := range n.Content {
		child, err := r.convert(file, item, depth+1)
		if err != nil {
			return nil, err
		}
		if child != nil {
			f.children = append(f.children, child)
		}
	}
	return f, nil
}

func (r *Manifests) mapping(at conversion.Position, n *yaml.Node, depth int) (*field, error) {
	f, seen := &field{at: at}, map[string]bool{}
	var merged []*field
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		child, err := r.convert(at.File, n.Content[i+1], depth+1)
		switch {
		case err != nil:
			return nil, err
		case seen[key.Value]:
			return nil, fault.New(fault.Invalid, "%s:%d: the key %q appears twice", at.File, key.Line, key.Value).WithHint("separate objects with ---")
		case key.Value == "<<":
			for _, source := range append([]*field{child}, child.items()...) {
				merged = append(merged, source.entries()...)
			}
		case child != nil:
			child.key, f.children = key.Value, append(f.children, child)
		}
		seen[key.Value] = true
	}
	for _, child := range merged {
		if !seen[child.key] {
			seen[child.key], f.children = true, append(f.children, child)
		}
	}
	return f, nil
}

// add adds an object or the items of a list. The items of a typed list can omit their type.
func (r *Manifests) add(root *field, version, kind string) error {
	if root == nil {
		return nil
	}
	version, kind = root.get("apiVersion").or(version), root.get("kind").or(kind)
	if root.isList || strings.HasSuffix(kind, "List") && root.get("spec") == nil {
		for _, item := range slices.Concat(root.items(), root.get("items").items()) {
			if err := r.add(item, version, strings.TrimSuffix(kind, "List")); err != nil {
				return err
			}
		}
		return nil
	}
	if kind == "" || version == "" {
		return fault.New(fault.Invalid, "%s: this is not a Kubernetes object: it has no apiVersion or no kind", root.at).
			WithHint("render templates first, with `helm template` or `kubectl kustomize`")
	}
	r.objects = append(r.objects, newObject(root, version, kind))
	return nil
}
