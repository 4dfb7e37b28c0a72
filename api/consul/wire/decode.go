package wire

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"supercluster/internal/base/textfile"
)

// Decode reads a request body into v. Field names can have any letter case and can be in snake case.
// Unknown fields are an error, and so is an empty body: io.EOF.
func Decode(data []byte, v any) error { return decode(data, v, true) }

// DecodeLenient is Decode for the bodies in which Consul ignores unknown fields.
func DecodeLenient(data []byte, v any) error { return decode(data, v, false) }

func decode(data []byte, v any, strict bool) error {
	data = textfile.Decode(data)
	if bytes.IndexByte(data, '_') >= 0 {
		data = withoutSnakeCase(data, reflect.TypeOf(v))
	}
	d := json.NewDecoder(bytes.NewReader(data))
	if strict {
		d.DisallowUnknownFields()
	}
	return d.Decode(v)
}

// withoutSnakeCase renames the fields of a document that are in snake case. The keys of maps stay as
// they are, and so does a document that is not valid.
func withoutSnakeCase(data []byte, t reflect.Type) []byte {
	var document any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if d.Decode(&document) != nil || !rename(document, t) {
		return data
	}
	renamed, err := json.Marshal(document)
	if err != nil {
		return data
	}
	return renamed
}

// rename changes a value that will be decoded into type t, and reports whether it did.
func rename(value any, t reflect.Type) (changed bool) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	object, _ := value.(map[string]any)
	switch t.Kind() {
	case reflect.Slice:
		list, _ := value.([]any)
		for _, item := range list {
			changed = rename(item, t.Elem()) || changed
		}
	case reflect.Map:
		for _, item := range object {
			changed = rename(item, t.Elem()) || changed
		}
	case reflect.Struct:
		for _, key := range slices.Sorted(maps.Keys(object)) {
			changed = renameField(object, key, t) || changed
		}
	default:
	}
	return changed
}

func renameField(object map[string]any, key string, t reflect.Type) (changed bool) {
	name := strings.ReplaceAll(key, "_", "")
	field, ok := t.FieldByNameFunc(func(field string) bool { return strings.EqualFold(field, name) })
	if !ok {
		return false
	}
	changed = rename(object[key], field.Type)
	if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); name == key || strings.EqualFold(tag, key) {
		return changed
	}
	if _, both := object[field.Name]; !both { // as in Consul, the usual spelling wins
		object[field.Name] = object[key]
	}
	delete(object, key)
	return true
}
