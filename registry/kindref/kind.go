package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"supercluster/region/record"
	"supercluster/registry"
)

// kind is a kind of document that `supercluster apply` accepts.
type kind struct {
	name    string // the value of `kind:`
	message protoreflect.MessageDescriptor
	example string
	types   []*nestedType
}

// nestedType is a message or enum within a kind, with the paths of the fields that use it.
type nestedType struct {
	descriptor protoreflect.Descriptor
	paths      []string
}

// loadKinds returns the kinds sorted by name. The descriptors compiled into api/gen have no
// comments, so each message is looked up in a descriptor set that has them.
func loadKinds(descriptors, examples string) ([]kind, error) {
	data, err := os.ReadFile(descriptors)
	if err != nil {
		return nil, err
	}
	set := &descriptorpb.FileDescriptorSet{}
	if err := proto.Unmarshal(data, set); err != nil {
		return nil, err
	}
	files, err := protodesc.NewFiles(set)
	if err != nil {
		return nil, err
	}
	var kinds []kind
	var problems []error
	for _, name := range slices.Sorted(slices.Values(registry.DocumentKinds(record.Kind.Name))) {
		d, err := files.FindDescriptorByName(proto.MessageName(registry.KindOf(record.KindNamed(name)).Document.New()))
		if err != nil {
			return nil, fmt.Errorf("kind %s: %w", name, err)
		}
		example, err := os.ReadFile(filepath.Join(examples, name+".yaml"))
		if err != nil {
			return nil, fmt.Errorf("kind %s requires an example: %w", name, err)
		}
		k := kind{name: name, message: d.(protoreflect.MessageDescriptor), example: string(example)}
		k.collectTypes(k.message, "")
		problems = append(problems, checkComments(k.message))
		for _, t := range k.types {
			problems = append(problems, checkComments(t.descriptor))
		}
		kinds = append(kinds, k)
	}
	return kinds, errors.Join(problems...)
}

// collectTypes records the types within a message in depth-first order.
func (k *kind) collectTypes(m protoreflect.MessageDescriptor, prefix string) {
	for _, f := range fieldsOf(m) {
		d, path := typeOf(f), prefix+string(f.Name())
		if d == nil {
			continue
		}
		if k.typeFor(d) == nil {
			k.types = append(k.types, &nestedType{descriptor: d})
		}
		t := k.typeFor(d)
		t.paths = append(t.paths, path)
		if nested, ok := d.(protoreflect.MessageDescriptor); ok {
			k.collectTypes(nested, path+".")
		}
	}
}

func (k *kind) typeFor(d protoreflect.Descriptor) *nestedType {
	for _, t := range k.types {
		if t.descriptor == d {
			return t
		}
	}
	return nil
}

func fieldsOf(m protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	all := make([]protoreflect.FieldDescriptor, m.Fields().Len())
	for i := range all {
		all[i] = m.Fields().Get(i)
	}
	return all
}

// valuesOf returns the values of an enum without the zero value, which means "not set".
func valuesOf(e protoreflect.EnumDescriptor) (all []protoreflect.EnumValueDescriptor) {
	for i := 1; i < e.Values().Len(); i++ {
		all = append(all, e.Values().Get(i))
	}
	return all
}

// enumPrefix returns the prefix that documents omit from the values of an enum.
func enumPrefix(e protoreflect.EnumDescriptor) string {
	return strings.TrimSuffix(string(e.Values().Get(0).Name()), "UNSPECIFIED")
}

// shortName returns an enum value as users write it: `http` for PROTOCOL_HTTP.
func shortName(v protoreflect.EnumValueDescriptor) string {
	return strings.ToLower(strings.TrimPrefix(string(v.Name()), enumPrefix(v.Parent().(protoreflect.EnumDescriptor))))
}

// element returns the field that describes one value of f: the value of a map, or f itself.
func element(f protoreflect.FieldDescriptor) protoreflect.FieldDescriptor {
	if f.IsMap() {
		return f.MapValue()
	}
	return f
}

// typeOf returns the message or enum of a field's values, or nil if they are written as scalars.
func typeOf(f protoreflect.FieldDescriptor) protoreflect.Descriptor {
	switch f = element(f); {
	case f.Enum() != nil:
		return f.Enum()
	case f.Message() != nil && f.Message().FullName().Parent() != "google.protobuf":
		return f.Message()
	}
	return nil
}

// scalarType returns the name of the type of a field for which typeOf returns nil.
func scalarType(f protoreflect.FieldDescriptor) string {
	switch f = element(f); f.Kind() {
	case protoreflect.MessageKind:
		return strings.ToLower(string(f.Message().Name())) // duration, timestamp, or value for any JSON value
	case protoreflect.StringKind, protoreflect.BytesKind:
		return "string"
	case protoreflect.BoolKind:
		return "boolean"
	case protoreflect.DoubleKind, protoreflect.FloatKind:
		return "number"
	default:
		return "integer"
	}
}

func rulesOf(f protoreflect.FieldDescriptor) *validate.FieldRules {
	rules, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
	return rules
}
