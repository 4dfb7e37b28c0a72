package resources

import (
	"bytes"
	"unique"
)

// Interned returns a resource that shares its bytes with those that differ from it only in the name, which must be field 1.
// It has Expand instead of bytes of its own.
func Interned(t Type, r *Resource) *Resource {
	const fieldName = 1
	rest, ok := bytes.CutPrefix(r.Message, appendString(nil, fieldName, r.Name))
	if !ok {
		return r
	}
	name, version, marks, shared := r.Name, r.Version, r.Marks, unique.Make(string(rest))
	return &Resource{Name: name, Version: version, Marks: marks, Missing: r.Missing, Expand: func() *Resource {
		return Rewrap(t, name, version, marks, append(appendString(nil, fieldName, name), shared.Value()...))
	}}
}
