package document

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A field of the type google.protobuf.Value has no schema that says how to read an unquoted scalar.
// Scalars that people commonly mean in two ways are therefore rejected.

var jsonNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

func holdsJSON(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && f.Message().FullName() == "google.protobuf.Value"
}

// jsonField converts a variant of a flag, or an operand of a condition, which is a list item.
func (d Document) jsonField(f protoreflect.FieldDescriptor, name string, n *yaml.Node) (any, error) {
	v, err := d.jsonValue(name, n)
	if err != nil || d.generated {
		return v, err
	}
	switch v := v.(type) {
	case string:
		if !f.IsList() && n.Style == 0 && len(v) > 1 && slices.Contains(oldBooleans, strings.ToLower(v)) {
			return nil, d.fail(n, "%s: %s is ambiguous: write true or false for a boolean, or %q for a string", name, v, v)
		}
	case float64:
		// An operand such as 1.10 or 12e4 is more likely a version or an ID than a number.
		if plain, err := json.Marshal(v); err == nil && f.IsList() && string(plain) != n.Value {
			return nil, d.fail(n, "%s: %s is ambiguous: write %s for a number, or %q for a string", name, n.Value, plain, n.Value)
		}
	}
	return v, nil
}

func (d Document) jsonValue(name string, n *yaml.Node) (any, error) {
	if hasCustomTag(n) {
		return nil, d.customTag(name, n)
	}
	switch n.Kind {
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			var err error
			if list[i], err = d.jsonValue(fmt.Sprintf("%s[%d]", name, i), item); err != nil {
				return nil, err
			}
		}
		return list, nil
	case yaml.MappingNode:
		return d.jsonObject(name, n)
	}
	switch n.ShortTag() {
	case "!!null":
		return json.RawMessage("null"), nil
	case "!!bool":
		return strings.EqualFold(n.Value, "true"), nil
	case "!!int", "!!float":
		return d.number(name, n)
	}
	return n.Value, nil
}

func (d Document) jsonObject(name string, n *yaml.Node) (map[string]any, error) {
	object := map[string]any{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		if key.Kind != yaml.ScalarNode {
			return nil, d.fail(key, "%s: a key must be a single value", name)
		}
		if _, twice := object[key.Value]; twice {
			return nil, d.fail(key, "%s: %s is specified twice", name, key.Value)
		}
		v, err := d.jsonValue(name+"."+key.Value, pair[1])
		if err != nil {
			return nil, err
		}
		object[key.Value] = v
	}
	return object, nil
}

func (d Document) number(name string, n *yaml.Node) (float64, error) {
	v, err := strconv.ParseFloat(n.Value, 64)
	if err != nil || !jsonNumber.MatchString(n.Value) {
		return 0, d.fail(n, "%s: %s is ambiguous: write a number as in JSON, or %q for a string", name, n.Value, n.Value)
	}
	if !strings.ContainsAny(n.Value, ".eE") && strconv.FormatFloat(v, 'f', -1, 64) != n.Value {
		return 0, d.fail(n, "%s: %s has too many digits for a 64-bit float: write %q, and pass it as a string", name, n.Value, n.Value)
	}
	return v, nil
}

// jsonNode is the inverse of jsonValue.
func jsonNode(v any) *yaml.Node {
	switch v := v.(type) {
	case string:
		if strings.Contains(v, "\n") { // block scalars cannot hold every text
			return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: v, Style: yaml.DoubleQuotedStyle}
		}
		return textNode(v)
	case []any:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		for _, item := range v {
			n.Content = append(n.Content, jsonNode(item))
		}
		return n
	case map[string]any:
		n := &yaml.Node{Kind: yaml.MappingNode}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			n.Content = append(n.Content, jsonNode(key), jsonNode(v[key]))
		}
		return n
	}
	text, _ := json.Marshal(v) // null, a boolean or a finite number
	return plainNode(string(text))
}
