package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"supercluster/migrate/conversion"
)

const apiGroup = "gateway.networking.k8s.io"

// Reference identifies a Kubernetes object. The core group and the namespace of a cluster-scoped object are empty.
type Reference struct{ Group, Kind, Namespace, Name string }

// referenceIn reads a reference, whose group, kind and namespace have defaults.
func referenceIn(f *field, group, kind, namespace string) Reference {
	return Reference{f.get("group").or(group), f.get("kind").or(kind), f.get("namespace").or(namespace), f.get("name").value()}
}

// String returns the kind and the name, for messages.
func (r Reference) String() string {
	if r.Namespace == "" {
		return r.Kind + " " + r.Name
	}
	return r.Kind + " " + r.Namespace + "/" + r.Name
}

func (r Reference) is(group string, kinds ...string) bool {
	return r.Group == group && slices.Contains(kinds, r.Kind)
}

// object is a Kubernetes object.
type object struct {
	Reference
	root, spec *field
	// data is the decoded JSON, for an object of a cluster.
	data map[string]any
	// age orders objects by their creation and then by name. One that was never created is the newest.
	age string
	// directive holds the verdict for the object as a whole.
	directive *conversion.Directive
}

func newObject(root *field, version, kind string) *object {
	o := &object{root: root, spec: root.get("spec"), directive: &conversion.Directive{}}
	o.Reference = Reference{groupOf(version), kind, root.get("metadata", "namespace").or("default"), root.get("metadata", "name").value()}
	if kind == "Namespace" || kind == "GatewayClass" || kind == "IngressClass" {
		o.Namespace = ""
	}
	o.age = root.get("metadata", "creationTimestamp").or("never") + " " + o.Namespace + "/" + o.Name + " " + kind
	return o
}

func groupOf(version string) string {
	for i, c := range version {
		if c == '/' {
			return version[:i]
		}
	}
	return ""
}

func olderFirst(a, b *object) int { return cmp.Compare(a.age, b.age) }

// objectOf returns the object for decoded JSON, or nil for nil.
func objectOf(data map[string]any) *object {
	if data == nil {
		return nil
	}
	root := &field{}
	for _, key := range []string{"apiVersion", "kind", "metadata", "spec", "data"} {
		if child := fieldOf(data[key]); child != nil {
			child.key, root.children = key, append(root.children, child)
		}
	}
	o := newObject(root, root.get("apiVersion").value(), root.get("kind").value())
	o.data = data
	return o
}

// fieldOf returns the field for a value of decoded JSON, or nil for null.
func fieldOf(value any) *field {
	f := &field{}
	switch v := value.(type) {
	case nil:
		return nil
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if child := fieldOf(v[key]); child != nil {
				child.key, f.children = key, append(f.children, child)
			}
		}
	case []any:
		f.isList = true
		for _, item := range v {
			if child := fieldOf(item); child != nil {
				f.children = append(f.children, child)
			}
		}
	case string:
		f.text, f.isValue = v, true
	case float64:
		f.text, f.isValue = strconv.FormatFloat(v, 'f', -1, 64), true
	default:
		f.text, f.isValue = fmt.Sprint(v), true
	}
	return f
}
