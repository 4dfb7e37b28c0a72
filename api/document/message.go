package document

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/api/refusal"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

// Message fills a message from the document.
func (d Document) Message(m proto.Message) error {
	if d.stray != nil {
		return d.fail(d.stray, "unknown field %q beside a printed resource: indent it below the resource, "+
			"or start from the output of `supercluster get KIND NAME` without -o", d.stray.Value)
	}
	of := m.ProtoReflect().Descriptor()
	d.generated = d.isGenerated(of)
	tree, err := d.mapping(of, strings.ToLower(string(of.Name())), d.node)
	if err != nil {
		return err
	}
	text, err := json.Marshal(tree)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot convert %s", d.File)
	}
	if err := protojson.Unmarshal(text, m); err != nil {
		if e := refusal.Field(m, text); e != nil {
			return d.fail(nodeAt(d.node, e.Field), "%s: %s", e.Field, e.Message)
		}
		why := strings.ReplaceAll(strings.TrimPrefix(err.Error(), "proto:"), "\u00a0", " ")
		if _, rest, ok := strings.Cut(why, "): "); ok {
			why = rest
		}
		return d.fail(d.node, "%s", strings.TrimSpace(why))
	}
	d.noteNoRegions(m)
	return nil
}

// mapping turns a YAML mapping into the JSON tree of a message. Here and below, name is how errors
// refer to the node: the key as written in the file, with an index for a list item or map entry.
func (d Document) mapping(of protoreflect.MessageDescriptor, name string, n *yaml.Node) (map[string]any, error) {
	if n.Kind != yaml.MappingNode {
		return nil, d.notMapping(of, name, n)
	}
	tree := map[string]any{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		f := of.Fields().ByName(protoreflect.Name(key.Value))
		if f == nil {
			f = of.Fields().ByJSONName(key.Value)
		}
		if f == nil {
			return nil, d.unknown(of, name, key)
		}
		if _, twice := tree[string(f.Name())]; twice {
			return nil, d.fail(key, "%s is specified twice", key.Value)
		}
		if f.FullName() == "supercluster.v1.Source.override_expires" && !isNull(value) {
			return nil, d.fail(key, "this value is an override, which applies only in one region: export the stored value with `supercluster get KIND NAME`")
		}
		v, err := d.field(f, key.Value, value)
		if err == nil {
			err = d.checkEmpty(f, key, value)
		}
		if err != nil {
			return nil, err
		}
		tree[string(f.Name())] = v
	}
	if of.Fields().ByName("format") != nil && of.Fields().ByName("value") != nil {
		return tree, d.answeredValue(n, tree)
	}
	return tree, nil
}

func (d Document) field(f protoreflect.FieldDescriptor, name string, n *yaml.Node) (any, error) {
	if f.IsMap() || !f.IsList() || isNull(n) {
		return d.value(f, name, n)
	}
	if n.Kind != yaml.SequenceNode {
		return nil, d.fail(n, "%s must be a list", name)
	}
	list := []any{}
	for i, item := range n.Content {
		if isNull(item) {
			return nil, d.fail(item, "an item of %s has no value: set a value or remove the item", name)
		}
		v, err := d.value(f, fmt.Sprintf("%s[%d]", name, i), item)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

func (d Document) value(f protoreflect.FieldDescriptor, name string, n *yaml.Node) (any, error) {
	switch {
	case isNull(n):
		return nil, nil
	case hasCustomTag(n):
		return nil, d.customTag(name, n)
	case f.IsMap():
		return d.plainMap(f, name, n)
	case holdsJSON(f):
		return d.jsonField(f, name, n)
	case f.Message() != nil && f.Message().FullName().Parent() != "google.protobuf":
		return d.mapping(f.Message(), name, n)
	case n.Kind != yaml.ScalarNode:
		return nil, d.notScalar(f, name, n)
	case f.Kind() == protoreflect.EnumKind:
		return d.enum(f.Enum(), name, n)
	case f.Kind() == protoreflect.BytesKind && n.ShortTag() == "!!binary":
		return strings.Join(strings.Fields(n.Value), ""), nil
	case f.Kind() == protoreflect.BytesKind:
		return base64.StdEncoding.EncodeToString([]byte(n.Value)), nil
	case f.Message() != nil && n.Value != "" && strings.HasSuffix(string(f.Message().Name()), "Duration"):
		return d.duration(name, n)
	case f.Kind() == protoreflect.StringKind:
		return n.Value, nil
	case f.Kind() != protoreflect.BoolKind && syntax.Decimal(n.Value) != n.Value:
		return syntax.Decimal(n.Value), nil
	}
	var v any
	if err := n.Decode(&v); err != nil {
		return nil, d.fail(n, "%s: %v", name, err)
	}
	return v, nil
}

func hasCustomTag(n *yaml.Node) bool {
	return strings.HasPrefix(n.Tag, "!") && !strings.HasPrefix(n.Tag, "!!") && n.Tag != "!"
}

func (d Document) customTag(name string, n *yaml.Node) error {
	return d.fail(n, "%s: YAML tags are not supported: use a literal value, quoted if it starts with !", name)
}

func (d Document) plainMap(f protoreflect.FieldDescriptor, name string, n *yaml.Node) (any, error) {
	if n.Kind != yaml.MappingNode {
		return nil, d.fail(n, "%s must be a mapping of keys to values", name)
	}
	m := map[string]any{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if key := n.Content[i]; isNull(n.Content[i+1]) {
			return nil, d.fail(key, `%q in %s has no value: set a value ("" is the empty string) or remove the key`, key.Value, name)
		}
		v, err := d.value(f.MapValue(), name+"["+n.Content[i].Value+"]", n.Content[i+1])
		if err != nil {
			return nil, err
		}
		m[n.Content[i].Value] = v
	}
	return m, nil
}

// enum takes a value by its short name in any case, its full name, or an operator's sign.
func (d Document) enum(of protoreflect.EnumDescriptor, field string, n *yaml.Node) (any, error) {
	text := strings.ToUpper(strings.ReplaceAll(operator(n.Value), "-", "_"))
	prefix := strings.TrimSuffix(string(of.Values().Get(0).Name()), "UNSPECIFIED")
	var known []string
	for i := range of.Values().Len() {
		name := string(of.Values().Get(i).Name())
		if name == text || name == prefix+text {
			return name, nil
		}
		if i > 0 {
			known = append(known, strings.ToLower(strings.TrimPrefix(name, prefix)))
		}
	}
	return nil, d.fail(n, "%s: %q is not one of %s", field, n.Value, strings.Join(known, ", "))
}

// operator gives the name of the sign of a transaction's compare, or the text itself.
func operator(text string) string {
	switch text {
	case "=", "==":
		return "EQUAL"
	case "!=":
		return "NOT_EQUAL"
	case ">":
		return "GREATER"
	case "<":
		return "LESS"
	}
	return text
}

// duration takes 1m30s, and seconds as protobuf writes them.
func (d Document) duration(name string, n *yaml.Node) (any, error) {
	v, err := time.ParseDuration(n.Value)
	if err != nil {
		return nil, d.fail(n, "%s: %q is not a duration such as 5s or 1h30m: the valid units are ns, us, ms, s, m and h", name, n.Value)
	}
	return strconv.FormatFloat(v.Seconds(), 'f', -1, 64) + "s", nil
}
