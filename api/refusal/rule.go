package refusal

import (
	"errors"
	"fmt"
	"strings"

	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// patterns say what the regular expressions of the proto files let through, each in the words of the registry.
var patterns = map[string]func(field, value string) error{
	`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`:    valid.Label,
	`^([a-z0-9]([-a-z0-9]*[a-z0-9])?)?$`: valid.Label,
	`^[0-9a-f]{32}$`: func(field, value string) error {
		return fault.Field(field, "%.80q is not a valid region ID", value).WithHint("a region ID has 32 hex digits (0-9, a-f)")
	},
}

// spoken turns the bounds of a number, as the rules have them, into words.
var spoken = strings.NewReplacer("greater than or equal to", "at least", "less than or equal to", "at most", "greater than", "above", "less than", "below")

// Rules says which rules of its proto file a message breaks, from what protovalidate found.
func Rules(m proto.Message, found error) []*fault.Error {
	of := m.ProtoReflect().Descriptor()
	var broken *protovalidate.ValidationError
	if !errors.As(found, &broken) || len(broken.Violations) == 0 {
		return []*fault.Error{fault.Wrap(fault.Internal, found, "cannot evaluate the validation rules of %s", of.Name())}
	}
	all := make([]*fault.Error, 0, len(broken.Violations))
	for _, v := range broken.Violations {
		e := rule(of, v)
		if len(all) == 0 || all[len(all)-1].Text() != e.Text() { // an empty name breaks its length and its pattern
			all = append(all, e)
		}
	}
	return all
}

func rule(of protoreflect.MessageDescriptor, v *protovalidate.Violation) *fault.Error {
	field, id, value := protovalidate.FieldPathString(v.Proto.GetField()), v.Proto.GetRuleId(), v.FieldValue
	switch id {
	case "required":
		if v.FieldDescriptor == nil {
			return fault.Field(field, "is missing").WithHint("specify one of %s", strings.Join(choices(of, v), ", "))
		}
		return fault.Field(field, "is missing")
	case "string.min_len", "repeated.min_items":
		return fault.Field(field, "is empty")
	case "string.pattern":
		if say := patterns[v.RuleValue.String()]; say != nil {
			if e, ok := fault.As(say(field, value.String())); ok {
				return e
			}
		}
		return fault.Field(field, "%.80q does not match the pattern described at /openapi.yaml", value.String())
	case "string.max_len", "string.max_bytes":
		// The rules count characters, the registry bytes: a text over the one limit is over the other.
		return tooLarge(field, "is %d bytes long, the limit is %d", len(value.String()), v.RuleValue.Uint())
	case "bytes.max_len":
		return fault.Oversized(field, "a "+string(v.FieldDescriptor.Name()), len(value.Bytes()), int(v.RuleValue.Uint()))
	case "repeated.max_items":
		return tooLarge(field, "has %d entries, the limit is %d", value.List().Len(), v.RuleValue.Uint())
	case "map.max_pairs":
		return tooLarge(field, "has %d pairs, the limit is %d", value.Map().Len(), v.RuleValue.Uint())
	case "enum.defined_only", "enum.not_in":
		known := enumNames(v.FieldDescriptor.Enum())
		if value.Enum() == 0 {
			return fault.Field(field, "is missing").WithHint("specify one of %s", known)
		}
		return fault.Field(field, "%d is not one of %s", value.Enum(), known)
	case "uint32.in":
		return fault.Field(field, "must be one of %s (got %d)", listed(v.RuleValue.List()), value.Uint())
	case "string.in":
		return fault.Field(field, "must be one of %s (got %.80q)", listed(v.RuleValue.List()), value.String())
	}
	text := spoken.Replace(v.Proto.GetMessage())
	if text == "" {
		text = "violates the rule " + id
	}
	if v.FieldDescriptor != nil && v.FieldDescriptor.Message() == nil && value.IsValid() {
		text = fmt.Sprintf("%s (got %v)", text, value)
	}
	return fault.Field(field, "%s", text)
}

// listed joins the values that a rule allows, except the zero value, which means "not set".
func listed(values protoreflect.List) string {
	var all []string
	for i := range values.Len() {
		if text := values.Get(i).String(); text != "" && text != "0" {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

func tooLarge(field, format string, args ...any) *fault.Error {
	return &fault.Error{Kind: fault.TooLarge, Field: field, Message: fmt.Sprintf(format, args...)}
}

// choices are the fields of the oneof that a violation is about.
func choices(of protoreflect.MessageDescriptor, v *protovalidate.Violation) (names []string) {
	for _, part := range v.Proto.GetField().GetElements() {
		name := protoreflect.Name(part.GetFieldName())
		if f := of.Fields().ByName(name); f != nil {
			of = f.Message()
			continue
		}
		fields := of.Oneofs().ByName(name).Fields()
		for i := range fields.Len() {
			names = append(names, string(fields.Get(i).Name()))
		}
	}
	return names
}

// enumNames lists what a request may say for an enum.
func enumNames(of protoreflect.EnumDescriptor) string {
	var names []string
	for i := range of.Values().Len() {
		if v := of.Values().Get(i); v.Number() != 0 {
			names = append(names, string(v.Name()))
		}
	}
	return strings.Join(names, ", ")
}
