// Package messagejson encodes and decodes messages in the JSON form of the HTTP API.
//
// The result is that of protojson without its random spaces. protojson inspects and sorts the fields of each message
// that it handles. This package does so once for each type, and leaves the less common types to protojson.
package messagejson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Options defines the form: the names of the proto files, with default values.
var Options = protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}

// encoder appends a Go value of a generated message.
type encoder func(b []byte, v reflect.Value) ([]byte, error)

// encoders has the encoder of each Go type of a message.
var encoders sync.Map

// Append appends the JSON form of a message, which must not be a nil interface.
func Append(b []byte, m proto.Message) ([]byte, error) {
	v := reflect.ValueOf(m)
	return messageEncoder(v.Type())(b, v)
}

func messageEncoder(t reflect.Type) encoder {
	e, ok := encoders.Load(t)
	if !ok {
		e, _ = encoders.LoadOrStore(t, compile(t))
	}
	return e.(encoder)
}

// field is a field of a generated struct.
type field struct {
	index    int
	name     string // quoted, with the colon
	optional bool   // omitted if it is nil
	encode   encoder
}

func compile(t reflect.Type) encoder {
	if t == reflect.TypeFor[*durationpb.Duration]() {
		return appendDuration
	}
	fields, ok := fieldsOf(t)
	if !ok {
		return appendWithLibrary
	}
	return func(b []byte, v reflect.Value) (_ []byte, err error) {
		if v.IsNil() {
			return appendWithLibrary(b, v)
		}
		b, v = append(b, '{'), v.Elem()
		for i := range fields {
			f := &fields[i]
			if value := v.Field(f.index); !f.optional || !value.IsNil() {
				if b, err = f.encode(append(b, f.name...), value); err != nil {
					return nil, err
				}
				b = append(b, ',')
			}
		}
		return closeWith(b, '}'), nil
	}
}

// isNative reports whether a type is that of a message of the native API.
func isNative(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer && t.Elem().PkgPath() == "supercluster/api/gen/supercluster/v1"
}

// fieldsOf returns the fields of a message of the native API, or false if one of them is not supported.
func fieldsOf(t reflect.Type) (fields []field, ok bool) {
	if !isNative(t) {
		return nil, false
	}
	declared := reflect.Zero(t).Interface().(proto.Message).ProtoReflect().Descriptor().Fields()
	for member := range t.Elem().Fields() {
		tag := member.Tag.Get("protobuf")
		if tag == "" {
			continue
		}
		d := declared.Get(len(fields))
		if !strings.Contains(tag, ",name="+string(d.Name())+",") { // d belongs to a oneof
			return nil, false
		}
		f := field{index: member.Index[0], name: `"` + d.TextName() + `":`, optional: d.HasPresence(), encode: fieldEncoder(d, member.Type)}
		if f.encode == nil {
			return nil, false
		}
		fields = append(fields, f)
	}
	return fields, len(fields) == declared.Len()
}

// fieldEncoder returns nil for a field that is not supported.
func fieldEncoder(d protoreflect.FieldDescriptor, t reflect.Type) encoder {
	switch {
	case t == reflect.TypeFor[map[string]string]():
		return mapEncoder(appendString)
	case t == reflect.TypeFor[map[string]uint32]():
		return mapEncoder(func(b []byte, n uint32) ([]byte, error) { return strconv.AppendUint(b, uint64(n), 10), nil })
	case d.IsMap() || valueEncoder(d, t) == nil:
		return nil
	case d.IsList():
		return listEncoder(valueEncoder(d, t.Elem()))
	case t.Kind() == reflect.Pointer && d.Message() == nil:
		encode := valueEncoder(d, t.Elem())
		return func(b []byte, v reflect.Value) ([]byte, error) { return encode(b, v.Elem()) }
	}
	return valueEncoder(d, t)
}

func valueEncoder(d protoreflect.FieldDescriptor, t reflect.Type) encoder {
	if d.Message() != nil {
		nested := sync.OnceValue(func() encoder { return messageEncoder(t) }) // a message may contain itself
		return func(b []byte, v reflect.Value) ([]byte, error) { return nested()(b, v) }
	}
	if enum := d.Enum(); enum != nil && enum.FullName() != "google.protobuf.NullValue" {
		values := enum.Values()
		return func(b []byte, v reflect.Value) ([]byte, error) {
			if known := values.ByNumber(protoreflect.EnumNumber(v.Int())); known != nil {
				return append(append(append(b, '"'), known.Name()...), '"'), nil
			}
			return strconv.AppendInt(b, v.Int(), 10), nil
		}
	}
	return scalars[d.Kind()]
}

var scalars = map[protoreflect.Kind]encoder{
	protoreflect.StringKind: func(b []byte, v reflect.Value) ([]byte, error) { return appendString(b, v.String()) },
	protoreflect.BoolKind:   func(b []byte, v reflect.Value) ([]byte, error) { return strconv.AppendBool(b, v.Bool()), nil },
	protoreflect.Int32Kind:  func(b []byte, v reflect.Value) ([]byte, error) { return strconv.AppendInt(b, v.Int(), 10), nil },
	protoreflect.Uint32Kind: func(b []byte, v reflect.Value) ([]byte, error) { return strconv.AppendUint(b, v.Uint(), 10), nil },
	protoreflect.Int64Kind: func(b []byte, v reflect.Value) ([]byte, error) {
		return append(strconv.AppendInt(append(b, '"'), v.Int(), 10), '"'), nil
	},
	protoreflect.Uint64Kind: func(b []byte, v reflect.Value) ([]byte, error) {
		return append(strconv.AppendUint(append(b, '"'), v.Uint(), 10), '"'), nil
	},
	protoreflect.BytesKind: func(b []byte, v reflect.Value) ([]byte, error) {
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), v.Bytes()), '"'), nil
	},
}

func listEncoder(item encoder) encoder {
	return func(b []byte, v reflect.Value) (_ []byte, err error) {
		b = append(b, '[')
		for i := range v.Len() {
			if b, err = item(b, v.Index(i)); err != nil {
				return nil, err
			}
			b = append(b, ',')
		}
		return closeWith(b, ']'), nil
	}
}

func mapEncoder[V any](value func([]byte, V) ([]byte, error)) encoder {
	return func(b []byte, v reflect.Value) (_ []byte, err error) {
		m := v.Interface().(map[string]V)
		if len(m) == 0 {
			return append(b, "{}"...), nil
		}
		b = append(b, '{')
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if b, err = appendString(b, key); err == nil {
				b, err = value(append(b, ':'), m[key])
			}
			if err != nil {
				return nil, err
			}
			b = append(b, ',')
		}
		return closeWith(b, '}'), nil
	}
}

// closeWith ends an object or an array, each of whose elements is followed by a comma.
func closeWith(b []byte, bracket byte) []byte {
	if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	return append(b, bracket)
}

func appendString(b []byte, s string) ([]byte, error) {
	if !utf8.ValidString(s) {
		return nil, errors.New("a string field contains invalid UTF-8")
	}
	const special, escapes, digits = "\"\\\b\f\n\r\t", `"\bfnrt`, "0123456789abcdef"
	b = append(b, '"')
	from := 0
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' {
			b, from = append(b, s[from:i]...), i+1
			if n := strings.IndexByte(special, c); n >= 0 {
				b = append(b, '\\', escapes[n])
			} else {
				b = append(b, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
			}
		}
	}
	return append(append(b, s[from:]...), '"'), nil
}

// appendDuration leaves negative and invalid durations to protojson.
func appendDuration(b []byte, v reflect.Value) ([]byte, error) {
	d := v.Interface().(*durationpb.Duration)
	if !d.IsValid() || d.GetSeconds() < 0 || d.GetNanos() < 0 {
		return appendWithLibrary(b, v)
	}
	b = strconv.AppendInt(append(b, '"'), d.GetSeconds(), 10)
	if d.GetNanos() > 0 {
		point := len(b)
		b = strconv.AppendInt(b, 1e9+int64(d.GetNanos()), 10) // the leading 1 pads the fraction with zeros
		b[point] = '.'
		b = bytes.TrimSuffix(bytes.TrimSuffix(b, []byte("000")), []byte("000"))
	}
	return append(b, 's', '"'), nil
}

func appendWithLibrary(b []byte, v reflect.Value) ([]byte, error) {
	start := len(b)
	b, err := Options.MarshalAppend(b, v.Interface().(proto.Message))
	if err != nil || !bytes.Contains(b[start:], []byte(", ")) {
		return b, err
	}
	compact := bytes.NewBuffer(b[:start])
	err = json.Compact(compact, bytes.Clone(b[start:]))
	return compact.Bytes(), err
}
