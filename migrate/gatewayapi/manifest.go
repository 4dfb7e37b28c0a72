package gatewayapi

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/fault"
	"supercluster/internal/syntax"
	"supercluster/migrate/conversion"
)

const (
	apiGroup = "gateway.networking.k8s.io"
	// The limits on the input. Fields and depth are counted after aliases are expanded.
	maxInput  = 32 << 20
	maxFields = 2_000_000
	maxDepth  = 100
)

// reference identifies an object.
type reference struct{ group, kind, namespace, name string }

// referenceIn reads a reference, whose group, kind and namespace have defaults.
func referenceIn(f *field, group, kind, namespace string) reference {
	return reference{f.get("group").or(group), f.get("kind").or(kind), f.get("namespace").or(namespace), f.get("name").value()}
}

func (r reference) String() string { return r.kind + " " + r.namespace + "/" + r.name }

// object is a Kubernetes object.
type object struct {
	reference
	root, spec *field
	// directive holds the verdict for the object as a whole.
	directive *conversion.Directive
}

func (o *object) is(group string, kinds ...string) bool {
	return o.group == group && slices.Contains(kinds, o.kind)
}

// reader reads the objects of files.
type reader struct {
	objects      []*object
	size, fields int
}

// readPath reads a file, or the YAML and JSON files below a directory.
func (r *reader) readPath(path string) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return r.readFile(path)
	}
	return filepath.WalkDir(path+string(filepath.Separator), func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
		case entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && filepath.Clean(file) != filepath.Clean(path):
			return filepath.SkipDir
		case entry.IsDir() || !slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(file)):
			return nil
		}
		return r.readFile(file)
	})
}

func (r *reader) readFile(file string) error {
	in, err := os.Open(file)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	defer func() { _ = in.Close() }()
	data, err := io.ReadAll(io.LimitReader(in, int64(maxInput-r.size+1)))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	if r.size += len(data); r.size > maxInput {
		return fault.New(fault.TooLarge, "%s: the manifests are larger than %s", file, fault.Size(maxInput)).WithHint("import one Gateway at a time")
	}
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
func (r *reader) convert(file string, n *yaml.Node, depth int) (f *field, err error) {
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

func (r *reader) mapping(at conversion.Position, n *yaml.Node, depth int) (*field, error) {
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
func (r *reader) add(root *field, version, kind string) error {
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
	o := &object{root: root, spec: root.get("spec")}
	o.reference = reference{version[:max(strings.Index(version, "/"), 0)], kind, root.get("metadata", "namespace").or("default"), root.get("metadata", "name").value()}
	if o.is("", "Namespace") {
		o.namespace = ""
	}
	r.objects = append(r.objects, o)
	return nil
}
