package server

import (
	"io"
	"maps"
	"net/http"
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

// ignoredParameter is the only query parameter that has no effect. Tools add it out of habit.
const ignoredParameter = "pretty"

// mayBeEmpty lists the string fields whose empty value selects nothing else than the client has asked for.
var mayBeEmpty = []protoreflect.Name{"page_token", "message", "session", "port"}

// applyQuery checks the query of a request for a unary method, and applies it if the request has a body. The gateway
// does not parse the query of such a request, nor that of a request whose fields are all in the path.
func applyQuery(req proto.Message, h *httpCall) error {
	if h.query == "" {
		return nil
	}
	values, err := parseQuery(h.query)
	if err != nil {
		return err
	}
	if h.hasBody {
		return applyWriteQuery(req, values)
	}
	if e := checkParameters(req, values); e != nil {
		return e
	}
	return checkApplied(req, values)
}

// parseQuery returns the parameters that must take effect.
func parseQuery(raw string) (url.Values, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, fault.New(fault.Invalid, "cannot parse the query string: %v", err)
	}
	delete(values, ignoredParameter)
	return values, nil
}

// checkParameters rejects unknown and empty parameters, and normalizes integers.
func checkParameters(msg proto.Message, values url.Values) *fault.Error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		f, e := parameter(msg.ProtoReflect().Descriptor(), key)
		if e != nil {
			return e
		}
		if f.Kind() == protoreflect.StringKind && slices.Contains(values[key], "") && !slices.Contains(mayBeEmpty, f.Name()) {
			return emptyParameter(key)
		}
		trimIntegers(f, values[key])
	}
	return nil
}

// checkApplied rejects a parameter that contradicts the path, which the gateway prefers.
func checkApplied(req proto.Message, values url.Values) error {
	m := req.ProtoReflect()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		f := refusal.Named(m.Descriptor(), key)
		if f != nil && f.Kind() == protoreflect.StringKind && !f.IsList() && m.Get(f).String() != values.Get(key) {
			return fault.Field(key, "the query specifies %q, but the request already specifies %q", values.Get(key), m.Get(f).String())
		}
	}
	return nil
}

func emptyParameter(key string) *fault.Error {
	return fault.Field(key, "is empty").WithHint("specify a value, or omit the parameter")
}

// rejectUnusedBody fails for a DELETE request with fields in its body. The gateway would ignore them, and delete in
// the default namespace or without the condition.
func rejectUnusedBody(r *http.Request) error {
	if r.Method != http.MethodDelete || r.ContentLength == 0 {
		return nil
	}
	const longestEmpty = 64
	body, err := io.ReadAll(io.LimitReader(r.Body, longestEmpty))
	text := strings.Join(strings.Fields(string(body)), "")
	if err == nil && len(body) < longestEmpty && slices.Contains([]string{"", "{}", "null"}, text) {
		return nil
	}
	return fault.New(fault.Invalid, "a DELETE request has no body").WithHint("send its fields as query parameters")
}

// strictQuery refuses query parameters that the request does not have; the gateway would ignore a misspelt one.
type strictQuery struct{ runtime.DefaultQueryParser }

func (q strictQuery) Parse(msg proto.Message, values url.Values, filter *utilities.DoubleArray) error {
	delete(values, ignoredParameter)
	if e := checkParameters(msg, values); e != nil {
		return decodeError{e}
	}
	err := q.DefaultQueryParser.Parse(msg, values, filter)
	if err == nil {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(values)) { // the parser names a field without its path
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
