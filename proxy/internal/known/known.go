// Package known finds the fields of a configuration that the built-in proxy would otherwise ignore. It keeps
// no state and is safe for concurrent use.
package known

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Fields has the names of the implemented fields of each message, separated by white space. A message that
// is not listed may have all fields that this release declares.
type Fields map[string]string

// Check returns an error if a message, or one within it, has another field. It does not look into an Any.
func (f Fields) Check(m proto.Message) error { return f.check(m.ProtoReflect()) }

func (f Fields) check(m protoreflect.Message) (err error) {
	name := m.Descriptor().FullName()
	if len(m.GetUnknown()) > 0 {
		return fmt.Errorf("%s has a field of a later release; upgrade the proxy", name)
	}
	names, listed := f[string(name)]
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if listed && !contains(names, string(field.Name())) {
			err = fmt.Errorf("the built-in proxy does not support %s", field.FullName())
		} else {
			err = f.checkValue(field, value)
		}
		return err == nil
	})
	return err
}

func (f Fields) checkValue(field protoreflect.FieldDescriptor, value protoreflect.Value) (err error) {
	switch {
	case field.IsMap():
		value.Map().Range(func(_ protoreflect.MapKey, item protoreflect.Value) bool {
			err = f.checkItem(field.MapValue(), item)
			return err == nil
		})
	case field.IsList():
		for n := 0; n < value.List().Len() && err == nil; n++ {
			err = f.checkItem(field, value.List().Get(n))
		}
	default:
		err = f.checkItem(field, value)
	}
	return err
}

func (f Fields) checkItem(field protoreflect.FieldDescriptor, item protoreflect.Value) error {
	switch {
	case field.Message() != nil:
		return f.check(item.Message())
	case field.Enum() != nil && field.Enum().Values().ByNumber(item.Enum()) == nil:
		return fmt.Errorf("%s has a value of a later release; upgrade the proxy", field.FullName())
	}
	return nil
}

func contains(names, name string) bool {
	for listed := range strings.FieldsSeq(names) {
		if listed == name {
			return true
		}
	}
	return false
}
