package server

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"github.com/grpc-ecosystem/grpc-gateway/v2/utilities"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/api/refusal"
	"supercluster/internal/base/fault"
)

// strictQuery refuses query parameters that the request does not have; the gateway would ignore a misspelt one.
type strictQuery struct{ runtime.DefaultQueryParser }

func (q strictQuery) Parse(msg proto.Message, values url.Values, filter *utilities.DoubleArray) error {
	keys := slices.Sorted(maps.Keys(values))
	for _, key := range keys {
		f, e := parameter(msg.ProtoReflect().Descriptor(), key)
		if e != nil {
			return decodeError{e}
		}
		trimIntegers(f, values[key])
	}
	err := q.DefaultQueryParser.Parse(msg, values, filter)
	if err == nil {
		return nil
	}
	for _, key := range keys { // the parser names a field without its path
		alone := url.Values{key: values[key]}
		if q.DefaultQueryParser.Parse(msg.ProtoReflect().New().Interface(), alone, filter) == nil {
			continue
		}
		f, _ := parameter(msg.ProtoReflect().Descriptor(), key)
		if len(values[key]) > 1 && !f.IsList() {
			return decodeError{fault.Field(key, "is specified %d times", len(values[key])).WithHint(refusal.TypesHint)}
		}
		return decodeError{refusal.Value(key, f, []byte(strconv.Quote(values.Get(key))))}
	}
	return decodeError{fault.New(fault.Invalid, "the query parameters conflict: %v", err)}
}

// trimIntegers applies trimInteger to the values of a field that takes integers.
func trimIntegers(f protoreflect.FieldDescriptor, values []string) {
	switch f.Kind() {
	case protoreflect.Int32Kind, protoreflect.Int64Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.EnumKind:
		for i, text := range values {
			values[i] = trimInteger(text)
		}
	default:
	}
}

// trimInteger removes the leading zeros and plus signs that scripts may send, but the gateway rejects.
func trimInteger(text string) string {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	return text
}

// parameter finds the field that a dotted path names.
func parameter(d protoreflect.MessageDescriptor, path string) (f protoreflect.FieldDescriptor, e *fault.Error) {
	for part := range strings.SplitSeq(path, ".") {
		if d != nil {
			f = refusal.Named(d, part)
		}
		if d == nil || f == nil {
			e := fault.Field(path, "unknown query parameter").WithHint("parameters are described at /openapi.yaml")
			if d != nil {
				e = refusal.Near(e, d, part)
			}
			return nil, e
		}
		d = f.Message()
	}
	return f, nil
}
