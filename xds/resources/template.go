package resources

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Template is an encoded resource in which the values of some fields can be replaced. That gives the bytes of encoding
// the changed message, at a fraction of the cost. The values are not validated, and must not be empty or keys of a map.
//
// A Template is not safe for concurrent use, but the resources that it returns are.
type Template struct {
	typ     Type
	marks   Marks
	message fragments
	scratch []byte
}

// fragments are the parts of an encoded message.
type fragments []fragment

// fragment is constant bytes, followed by the length and content of a nested message or of a value, if it has one.
type fragment struct {
	constant []byte
	nested   fragments
	value    int // an index, or -1
}

// NewTemplate turns a sample into a template. Wherever a placeholder occurs, it must be the whole value of a field or
// part of another placeholder.
func NewTemplate(t Type, sample *Resource, placeholders []string) (*Template, error) {
	message, err := splitAt(sample.Message, placeholders)
	if err != nil {
		return nil, fmt.Errorf("%s %q has a placeholder that is not a whole field: %w", t, sample.Name, err)
	}
	return &Template{typ: t, marks: sample.Marks, message: message}, nil
}

func splitAt(message []byte, placeholders []string) (all fragments, err error) {
	from := 0
	for at := 0; at < len(message); {
		field, kind, size := protowire.ConsumeField(message[at:])
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		afterTag := at + protowire.SizeTag(field)
		if at += size; kind != protowire.BytesType {
			continue
		}
		value, _ := protowire.ConsumeBytes(message[afterTag:])
		if !slices.ContainsFunc(placeholders, func(p string) bool { return bytes.Contains(value, []byte(p)) }) {
			continue
		}
		f := fragment{constant: message[from:afterTag], value: slices.Index(placeholders, string(value))}
		if f.value < 0 {
			if f.nested, err = splitAt(value, placeholders); err != nil {
				return nil, err
			}
		}
		all, from = append(all, f), at
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no field of %.80q has one", message)
	}
	return append(all, fragment{constant: message[from:], value: -1}), nil
}

func (all fragments) size(values []string) (size int) {
	for _, f := range all {
		if size += len(f.constant); f.nested != nil {
			size += protowire.SizeBytes(f.nested.size(values))
		} else if f.value >= 0 {
			size += protowire.SizeBytes(len(values[f.value]))
		}
	}
	return size
}

func (all fragments) appendTo(b []byte, values []string) []byte {
	for _, f := range all {
		if b = append(b, f.constant...); f.nested != nil {
			b = f.nested.appendTo(protowire.AppendVarint(b, uint64(f.nested.size(values))), values)
		} else if f.value >= 0 {
			b = protowire.AppendString(b, values[f.value])
		}
	}
	return b
}

// With returns the resource that has a value for each placeholder. It holds no bytes; see Resource.Expand.
func (t *Template) With(name string, values []string) *Resource {
	t.scratch = t.message.appendTo(t.scratch[:0], values)
	version, size := versionOf(t.scratch), len(t.scratch)
	return &Resource{Name: name, Version: version, Marks: t.marks, Expand: func() *Resource {
		r := envelope(t.typ, name, version, t.marks, size)
		t.message.appendTo(r.Message[:0], values)
		return r
	}}
}

// ProtectedRoutes returns the route configuration whose only virtual host is the message of the template. That host is its
// protection, as with EncodeProtected.
func (t *Template) ProtectedRoutes(name string, values []string) *Resource {
	const fieldName, fieldHosts = 1, 2
	// The host is hashed twice: as field 1 for the digest, and as field 2 after the name.
	b := protowire.AppendTag(appendString(t.scratch[:0], fieldName, name), 1, protowire.BytesType)
	tag := len(b) - 1
	b = t.message.appendTo(protowire.AppendVarint(b, uint64(t.message.size(values))), values)
	marks := Marks{Security: versionOf(b[tag:]) | 1}
	b[tag], t.scratch = byte(protowire.EncodeTag(fieldHosts, protowire.BytesType)), b
	return Rewrap(Route, name, versionOf(b), marks, b)
}
