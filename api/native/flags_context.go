package native

import (
	"fmt"

	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/client/flags"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// Every operand of a flag can be compared with every item and byte of an attribute, and the token of
// the caller may be public. These limits bound that work.
const (
	maxContextItems     = 256
	maxContextString    = 4 << 10
	maxContextListBytes = 16 << 10
)

// flagContext returns the attributes of a context that is within the limits.
func flagContext(in *structpb.Struct) (flags.Context, error) {
	for name, v := range in.GetFields() {
		if problem := exceededLimit(v); problem != "" {
			return nil, fault.Field("context", "attribute %s has %s", valid.Quote(name), problem).
				WithHint("send only what rules use, or evaluate the flag with a client library")
		}
	}
	return in.AsMap(), nil
}

// exceededLimit describes a part of a value that is too large, or returns "".
func exceededLimit(v *structpb.Value) string {
	if n := len(v.GetStringValue()); n > maxContextString {
		return fmt.Sprintf("a string of %d bytes, the limit is %d", n, maxContextString)
	}
	for _, field := range v.GetStructValue().GetFields() {
		if problem := exceededLimit(field); problem != "" {
			return problem
		}
	}
	items, size := v.GetListValue().GetValues(), 0
	if len(items) > maxContextItems {
		return fmt.Sprintf("a list of %d items, the limit is %d", len(items), maxContextItems)
	}
	for _, item := range items {
		if problem := exceededLimit(item); problem != "" {
			return problem
		}
		size += len(item.GetStringValue())
	}
	if size > maxContextListBytes {
		return fmt.Sprintf("a list with %d bytes of strings, the limit is %d", size, maxContextListBytes)
	}
	return ""
}
