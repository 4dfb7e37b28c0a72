package secretspec

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Limits of a value.
const (
	// MaxFieldBytes limits the value of one field.
	MaxFieldBytes = 1 << 20
	// MaxValueBytes limits the names and values of all fields together.
	MaxValueBytes = 1152 << 10
	// MaxFields limits the number of fields.
	MaxFields = 1024

	maxFieldName  = 256
	maxFieldNames = 32 << 10
)

// Field returns the bytes of a field.
func Field(v *pb.SecretValue, name string) ([]byte, bool) {
	if text, ok := v.GetFields()[name]; ok {
		return []byte(text), true
	}
	data, ok := v.GetBinaryFields()[name]
	return data, ok
}

// SetField adds or replaces a field.
func SetField(v *pb.SecretValue, name string, data []byte) {
	RemoveField(v, name)
	switch text := utf8.Valid(data); {
	case text && v.Fields == nil:
		v.Fields = map[string]string{name: string(data)}
	case text:
		v.Fields[name] = string(data)
	case v.BinaryFields == nil:
		v.BinaryFields = map[string][]byte{name: data}
	default:
		v.BinaryFields[name] = data
	}
}

// RemoveField removes a field, if it exists.
func RemoveField(v *pb.SecretValue, name string) {
	delete(v.GetFields(), name)
	delete(v.GetBinaryFields(), name)
	v.JsonFields = slices.DeleteFunc(v.GetJsonFields(), func(n string) bool { return n == name })
}

// FieldNames returns the names of all fields, sorted.
func FieldNames(v *pb.SecretValue) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(v.GetFields())), maps.Keys(v.GetBinaryFields()))
	slices.Sort(names)
	return names
}

// SplitReference splits NAME#FIELD at its last `#`. The field is empty if there is no `#`.
func SplitReference(reference string) (name, field string) {
	if i := strings.LastIndexByte(reference, '#'); i >= 0 {
		return reference[:i], reference[i+1:]
	}
	return reference, ""
}

// CheckValue validates a value, and moves binary fields that are valid UTF-8 to the text fields. An
// error does not repeat an invalid name, which may be a value that was given in its place.
func CheckValue(v *pb.SecretValue) error {
	if n := len(v.GetFields()) + len(v.GetBinaryFields()); n > MaxFields {
		return fault.New(fault.TooLarge, "the secret has %d fields; the limit is %d", n, MaxFields)
	}
	names, nameBytes, total := FieldNames(v), 0, 0
	for i, name := range names {
		size := len(v.GetFields()[name]) + len(v.GetBinaryFields()[name])
		switch {
		case name == "" || len(name) > maxFieldName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
			return fault.Field("value", "a field name must be 1 to %d bytes of text without control characters", maxFieldName)
		case i > 0 && names[i-1] == name:
			return fault.Field("value", "field %q is in both fields and binary_fields", name)
		case size > MaxFieldBytes:
			return fault.Oversized("value", "a field of a secret", size, MaxFieldBytes)
		}
		nameBytes, total = nameBytes+len(name), total+len(name)+size
	}
	if nameBytes > maxFieldNames {
		return fault.Oversized("value", "the field names of a secret", nameBytes, maxFieldNames)
	}
	if total > MaxValueBytes {
		return fault.Oversized("value", "the fields of a secret", total, MaxValueBytes)
	}
	v.JsonFields = slices.Compact(slices.Sorted(slices.Values(v.GetJsonFields())))
	for _, name := range v.GetJsonFields() {
		if !json.Valid([]byte(v.GetFields()[name])) {
			return fault.Field("value.json_fields", "must list only fields that contain valid JSON")
		}
	}
	for name, data := range v.GetBinaryFields() {
		if utf8.Valid(data) {
			SetField(v, name, data)
		}
	}
	return nil
}
