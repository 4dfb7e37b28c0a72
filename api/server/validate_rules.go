package server

import (
	"regexp"
	"slices"
	"sync"
	"unicode/utf8"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// The validator begins by describing every message of the program to CEL, which takes 9 MiB for good. The API's rules are
// nearly all plain limits, so this file reads them from the descriptors. Like sound, it says yes only where the validator does:
// a rule that it does not know counts as broken, and the validator decides.

type (
	messageRule func(protoreflect.Message) bool
	valueRule   func(protoreflect.Value) bool
)

// messageRules has a []messageRule for each descriptor that has been needed.
var messageRules sync.Map

// keepsRules reports whether a message and those in it surely keep the rules of their proto files.
func keepsRules(m protoreflect.Message) bool {
	rules, known := messageRules.Load(m.Descriptor())
	if !known {
		rules, _ = messageRules.LoadOrStore(m.Descriptor(), rulesOf(m.Descriptor()))
	}
	return !slices.ContainsFunc(rules.([]messageRule), func(keeps messageRule) bool { return !keeps(m) })
}

func rulesOf(d protoreflect.MessageDescriptor) (all []messageRule) {
	if proto.HasExtension(d.Options(), validate.E_Message) {
		return []messageRule{func(protoreflect.Message) bool { return false }}
	}
	for i := range d.Oneofs().Len() {
		if oneof := d.Oneofs().Get(i); proto.HasExtension(oneof.Options(), validate.E_Oneof) {
			all = append(all, func(m protoreflect.Message) bool { return m.WhichOneof(oneof) != nil })
		}
	}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		rules, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
		if rules.GetRequired() {
			all = append(all, func(m protoreflect.Message) bool { return m.Has(f) })
		}
		if own := append(valueRules(f, rules), nestedRules(f)...); len(own) > 0 {
			optional := f.HasPresence()
			all = append(all, func(m protoreflect.Message) bool { return optional && !m.Has(f) || keepsAll(own, m.Get(f)) })
		}
	}
	return all
}

func keepsAll(rules []valueRule, v protoreflect.Value) bool {
	return !slices.ContainsFunc(rules, func(keeps valueRule) bool { return !keeps(v) })
}

func eachItem(rules ...valueRule) valueRule {
	return func(v protoreflect.Value) bool {
		list := v.List()
		for i := range list.Len() {
			if !keepsAll(rules, list.Get(i)) {
				return false
			}
		}
		return true
	}
}

// nestedRules returns the rule that checks the messages in a field, if it has any.
func nestedRules(f protoreflect.FieldDescriptor) []valueRule {
	nested := func(v protoreflect.Value) bool { return keepsRules(v.Message()) }
	switch {
	case f.Message() == nil || f.IsMap() && f.MapValue().Message() == nil:
		return nil
	case f.IsList():
		return []valueRule{eachItem(nested)}
	case f.IsMap():
		return []valueRule{func(v protoreflect.Value) bool {
			kept := true
			v.Map().Range(func(_ protoreflect.MapKey, item protoreflect.Value) bool {
				kept = nested(item)
				return kept
			})
			return kept
		}}
	}
	return []valueRule{nested}
}

func unknownRule(protoreflect.Value) bool { return false }

// valueRules returns the rules for the value of a field or for its items. rules may be nil.
func valueRules(f protoreflect.FieldDescriptor, rules *validate.FieldRules) (all []valueRule) {
	rules.ProtoReflect().Range(func(group protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch name := string(group.Name()); {
		case name == "required" || name == "ignore": // to ignore nothing is on the safe side
		case name == "repeated" || name == "map" || name == f.Kind().String():
			v.Message().Range(func(rule protoreflect.FieldDescriptor, limit protoreflect.Value) bool {
				all = append(all, valueRuleOf(f, name+"."+string(rule.Name()), limit))
				return true
			})
		default:
			all = append(all, unknownRule)
		}
		return true
	})
	return all
}

func valueRuleOf(f protoreflect.FieldDescriptor, name string, limit protoreflect.Value) valueRule {
	type value = protoreflect.Value
	characters := func(v value) uint64 { return uint64(utf8.RuneCountInString(v.String())) }
	switch name {
	case "string.min_len":
		return func(v value) bool { return characters(v) >= limit.Uint() }
	case "string.max_len":
		return func(v value) bool { return characters(v) <= limit.Uint() }
	case "string.max_bytes":
		return func(v value) bool { return uint64(len(v.String())) <= limit.Uint() }
	case "string.pattern":
		if pattern, err := regexp.Compile(limit.String()); err == nil {
			return func(v value) bool { return pattern.MatchString(v.String()) }
		}
	case "bytes.max_len":
		return func(v value) bool { return uint64(len(v.Bytes())) <= limit.Uint() }
	case "uint32.gte", "uint64.gte":
		return func(v value) bool { return v.Uint() >= limit.Uint() }
	case "uint32.gt", "uint64.gt":
		return func(v value) bool { return v.Uint() > limit.Uint() }
	case "uint32.lte", "uint64.lte":
		return func(v value) bool { return v.Uint() <= limit.Uint() }
	case "enum.defined_only":
		return func(v value) bool { return f.Enum().Values().ByNumber(v.Enum()) != nil }
	case "enum.not_in":
		return func(v value) bool {
			return eachItem(func(excluded value) bool { return excluded.Int() != int64(v.Enum()) })(limit)
		}
	case "map.max_pairs":
		return func(v value) bool { return uint64(v.Map().Len()) <= limit.Uint() }
	case "repeated.min_items":
		return func(v value) bool { return uint64(v.List().Len()) >= limit.Uint() }
	case "repeated.max_items":
		return func(v value) bool { return uint64(v.List().Len()) <= limit.Uint() }
	case "repeated.items":
		if items, _ := limit.Message().Interface().(*validate.FieldRules); !items.GetRequired() {
			return eachItem(valueRules(f, items)...)
		}
	}
	return unknownRule
}
