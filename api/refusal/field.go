package refusal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/registry/valid"
)

// TypesHint says where to find what a field takes.
const TypesHint = "fields and their types are described at /openapi.yaml"

// Field finds the field of a JSON text that keeps it from being a message; nil when there is none.
func Field(m proto.Message, text []byte) *fault.Error {
	return wrongField("", m.ProtoReflect().Type(), text)
}

// wrongField looks for the field of a JSON text that keeps it from being a message, which protojson names without its path; nil when there is
// none. Each field is tried alone, and entered when it does not fit: a message of the API holds none of its own type, so this ends.
func wrongField(path string, of protoreflect.MessageType, text []byte) *fault.Error {
	fields, ok := fieldsOf(text)
	if !ok {
		return wrong(path, "is not a JSON object")
	}
	seen, chosen := map[protoreflect.Name]bool{}, map[protoreflect.Name]string{}
	for _, x := range fields {
		at := valid.Nested(path, x.name)
		f := Named(of.Descriptor(), x.name)
		if f == nil {
			return Near(wrong(at, "unknown field %q", x.name), of.Descriptor(), x.name)
		}
		if seen[f.Name()] {
			return wrong(at, "is specified twice")
		}
		seen[f.Name()] = true
		if one := f.ContainingOneof(); one != nil && !one.IsSynthetic() {
			if other := chosen[one.Name()]; other != "" {
				return wrong(at, "cannot be combined with %s", other)
			}
			chosen[one.Name()] = x.name
		}
		if !fits(of, x.name, x.value) {
			return wrongValue(at, of, f, x.value)
		}
	}
	return nil
}

// fits reports whether a message takes a value for a field.
func fits(of protoreflect.MessageType, name string, value []byte) bool {
	text := append(strconv.AppendQuote([]byte("{"), name), ':')
	return protojson.Unmarshal(append(append(text, value...), '}'), of.New().Interface()) == nil
}

// wrongValue says what a field does not take, in as small a part of its value as is wrong.
func wrongValue(at string, of protoreflect.MessageType, f protoreflect.FieldDescriptor, value []byte) *fault.Error {
	name := string(f.Name())
	switch {
	case f.IsMap():
		pairs, ok := fieldsOf(value)
		if !ok {
			return wrong(at, "is not an object")
		}
		for _, x := range pairs {
			if part := fmt.Appendf(nil, "{%q:%s}", x.name, x.value); !fits(of, name, part) {
				return Value(at+"["+x.name+"]", f.MapValue(), x.value)
			}
		}
	case f.IsList():
		var items []json.RawMessage
		if json.Unmarshal(value, &items) != nil {
			return wrong(at, "is not a list")
		}
		for i, item := range items {
			if fits(of, name, fmt.Appendf(nil, "[%s]", item)) {
				continue
			}
			at := at + "[" + strconv.Itoa(i) + "]"
			if plainMessage(f) {
				return wrongField(at, of.New().NewField(f).List().NewElement().Message().Type(), item)
			}
			return Value(at, f, item)
		}
	case plainMessage(f):
		return wrongField(at, of.New().NewField(f).Message().Type(), value)
	default:
		return Value(at, f, value)
	}
	return wrong(at, "cannot be parsed")
}

// plainMessage reports whether a field holds a message that is an object in JSON; a duration and a time are strings.
func plainMessage(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && f.Message().FullName().Parent() != "google.protobuf"
}

// Value says what a field takes that has no further fields, instead of a value in JSON.
func Value(at string, f protoreflect.FieldDescriptor, value []byte) *fault.Error {
	if f.Enum() != nil {
		known := enumNames(f.Enum())
		return wrong(at, "%s is not one of %s", cut(value), known)
	}
	if f.Kind() == protoreflect.BytesKind { // it may be a secret, which answers and logs do not show
		return wrong(at, "is not %s", taken(f, value))
	}
	return wrong(at, "%s is not %s", cut(value), taken(f, value))
}

// taken describes the values that a field accepts, in contrast to a rejected value.
func taken(f protoreflect.FieldDescriptor, value []byte) string {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return "true or false"
	case protoreflect.StringKind:
		return "a valid UTF-8 string"
	case protoreflect.BytesKind:
		return "a base64 string"
	case protoreflect.Uint32Kind:
		return integer(value, 0, math.MaxUint32)
	case protoreflect.Uint64Kind:
		return integer(value, 0, math.MaxUint64)
	case protoreflect.Int32Kind:
		return integer(value, math.MinInt32, math.MaxInt32)
	case protoreflect.Int64Kind:
		return integer(value, math.MinInt64, math.MaxInt64)
	case protoreflect.MessageKind:
		switch f.Message().Name() {
		case "Duration":
			return `a duration such as "5s"`
		case "Timestamp":
			return `a timestamp such as "2006-01-02T15:04:05Z"`
		}
	}
	return "a valid value for this field"
}

// integer describes an integer type. It includes the range only if the value overflows the type,
// because most fields accept a much smaller range.
func integer(value []byte, least int64, most uint64) string {
	n, _ := strconv.ParseFloat(strings.Trim(string(value), `"`), 64) // 0 if it is not a number
	switch {
	case n < 0 && least == 0:
		return "a non-negative integer"
	case n >= float64(most) || n < 0 && n <= float64(least):
		return fmt.Sprintf("an integer from %d to %d", least, most)
	}
	return "an integer"
}

func wrong(at, format string, args ...any) *fault.Error {
	return fault.Field(at, format, args...).WithHint(TypesHint)
}

// Near adds to an error the field that a name differs least from, if one is near.
func Near(e *fault.Error, of protoreflect.MessageDescriptor, name string) *fault.Error {
	var known []string
	for i := range of.Fields().Len() {
		known = append(known, string(of.Fields().Get(i).Name()))
	}
	if near := config.Nearest(name, known); near != "" {
		return e.WithHint("did you mean %q?", near)
	}
	return e
}

// Named finds a field by its name in the proto file or in JSON; nil when there is none.
func Named(of protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if f := of.Fields().ByName(protoreflect.Name(name)); f != nil {
		return f
	}
	return of.Fields().ByJSONName(name)
}

// jsonField is a field of an object as it was written.
type jsonField struct {
	name  string
	value json.RawMessage
}

// fieldsOf splits an object; false: the text is none.
func fieldsOf(text []byte) (fields []jsonField, ok bool) {
	d := json.NewDecoder(bytes.NewReader(text))
	if begin, err := d.Token(); err != nil || begin != json.Delim('{') {
		return nil, false
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return nil, false
		}
		x := jsonField{name: fmt.Sprint(name)}
		if err := d.Decode(&x.value); err != nil {
			return nil, false
		}
		fields = append(fields, x)
	}
	return fields, true
}

// cut gives a value as it was written, but not so much of it that it floods a message.
func cut(value []byte) string {
	const most = 80
	if text := []rune(string(value)); len(text) > most {
		return string(text[:most]) + "..."
	}
	return string(value)
}
