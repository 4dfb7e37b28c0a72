package document

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/node/config"
)

// outputOnly lists the output-only fields other than meta, source and those in serverSet.
var outputOnly = map[protoreflect.Name][]string{
	"Certificate": {"names", "expires", "sealed"},
	"Config":      {"digest"},
	"Namespace":   {"id"},
	"Placement":   {"epoch"},
	"Webhook":     {"sealed"},
}

// inputFields returns the names of the fields that a user can set.
func inputFields(of protoreflect.MessageDescriptor) (names []string) {
	for i := range of.Fields().Len() {
		f := of.Fields().Get(i)
		name := string(f.Name())
		common := f.Message() != nil && (f.Message().Name() == "Meta" || f.Message().Name() == "Source")
		if !common && !slices.Contains(serverSet[of.Name()], name) && !slices.Contains(outputOnly[of.Name()], name) {
			names = append(names, name)
		}
	}
	return names
}

// unknown returns the error for a key that is not a field of a message.
func (d Document) unknown(of protoreflect.MessageDescriptor, name string, key *yaml.Node) error {
	if of.Name() == "Secret" && slices.Contains([]string{"data", "stringData", "fields", "value", "values", "password"}, key.Value) {
		return d.fail(key, "unknown field %q; a document has only the settings of a secret: write its value with `supercluster secret put`", key.Value)
	}
	known := inputFields(of)
	if len(known) == 0 {
		return d.fail(key, "unknown field %q; %s has no fields", key.Value, name)
	}
	if near := config.Nearest(key.Value, known); near != "" {
		return d.fail(key, "unknown field %q; did you mean %q?", key.Value, near)
	}
	return d.fail(key, "unknown field %q; the fields of %s are %s", key.Value, name, strings.Join(known, ", "))
}

// notMapping returns the error for a scalar or list in place of a message.
func (d Document) notMapping(of protoreflect.MessageDescriptor, name string, n *yaml.Node) error {
	known := inputFields(of)
	if len(known) == 0 {
		return d.fail(n, "%s must be an empty mapping: write {}", name)
	}
	return d.fail(n, "%s must be a mapping; its fields are %s", name, strings.Join(known, ", "))
}

// notScalar returns the error for a mapping or list in place of a scalar. YAML parses unquoted JSON
// as such a collection.
func (d Document) notScalar(f protoreflect.FieldDescriptor, name string, n *yaml.Node) error {
	got := "a mapping"
	if n.Kind == yaml.SequenceNode {
		got = "a list"
	}
	if f.Kind() == protoreflect.StringKind || f.Kind() == protoreflect.BytesKind {
		got += ": to use it as text, quote it or write it as a block after `|`"
	}
	return d.fail(n, "%s must be a single value, not %s", name, got)
}

// nodeAt returns the node at a field path such as rates[1].requests or ports[admin], or its
// closest ancestor in the document.
func nodeAt(n *yaml.Node, path string) *yaml.Node {
	for i, c := range n.Content {
		var steps []string
		switch {
		case n.Kind == yaml.SequenceNode:
			steps = []string{"[" + strconv.Itoa(i) + "]"}
		case i%2 == 1:
			key := n.Content[i-1].Value
			steps = []string{"[" + key + "]", snakeCase(key)}
		}
		for _, step := range steps {
			if rest, ok := strings.CutPrefix(path, step); ok && (rest == "" || rest[0] == '.' || rest[0] == '[') {
				return nodeAt(c, strings.TrimPrefix(rest, "."))
			}
		}
	}
	return n
}

// snakeCase converts the JSON name of a field to its name in the proto file.
func snakeCase(name string) string {
	var b strings.Builder
	for _, r := range name {
		if 'A' <= r && r <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteRune(r)
	}
	return strings.ToLower(b.String())
}

// WithoutKind removes the kind from the field path at the start of an error text, for messages that
// already identify the document.
func WithoutKind(kind, text string) string {
	if rest, ok := strings.CutPrefix(text, kind+"."); ok {
		return rest
	}
	return strings.TrimPrefix(text, kind+": ")
}
