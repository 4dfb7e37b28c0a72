package flags

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

// Context holds the attributes of the subject of an evaluation, such as a user.
//
// A value is a string, a boolean, a number of any Go type, a [json.Number], a slice, a map with
// string keys, or a pointer to one of these. Named types count as their underlying type. Any other
// value, such as a struct, exists but equals nothing.
type Context = map[string]any

// TargetingKey is the attribute that identifies the subject. Splits use it by default.
const TargetingKey = "targetingKey"

// attribute is the compiled name of an attribute.
type attribute struct {
	name string
	path []string // nil if the name has no dot
}

func attributeNamed(name string) attribute {
	if strings.Contains(name, ".") {
		return attribute{name, strings.Split(name, ".")}
	}
	return attribute{name: name}
}

// find returns the value of the attribute, which is absent if it does not exist.
func (a *attribute) find(ctx Context) value {
	if v, ok := ctx[a.name]; ok || a.path == nil {
		return valueOf(v)
	}
	v := valueOf(ctx[a.path[0]])
	for _, key := range a.path[1:] {
		v = v.field(key)
	}
	return v
}

type kind uint8

const (
	kindAbsent kind = iota
	kindBool
	kindNumber
	kindString
	kindList
	kindObject
)

// value is a Go value in the JSON data model. It keeps scalars out of interfaces, which would
// allocate.
type value struct {
	kind      kind
	boolean   bool
	number    float64
	text      string
	container any // the slice or map
}

func valueOf(v any) value {
	switch v := v.(type) {
	case nil:
		return value{}
	case string:
		return value{kind: kindString, text: v}
	case bool:
		return value{kind: kindBool, boolean: v}
	case float64:
		return value{kind: kindNumber, number: v}
	case int:
		return value{kind: kindNumber, number: float64(v)}
	}
	switch r := reflect.ValueOf(v); r.Kind() {
	case reflect.Slice, reflect.Array:
		return value{kind: kindList, container: v}
	case reflect.Map:
		return value{kind: kindObject, container: v}
	default:
		return reflected(r)
	}
}

// maxIndirections ends the search for the target of a pointer that refers to itself.
const maxIndirections = 8

func reflected(r reflect.Value) value {
	for range maxIndirections {
		if r.Kind() != reflect.Pointer && r.Kind() != reflect.Interface {
			break
		}
		r = r.Elem()
	}
	switch k := r.Kind(); {
	case k == reflect.Invalid:
		return value{}
	case k == reflect.String && r.Type() == reflect.TypeFor[json.Number]():
		return parsedNumber(r.String())
	case k == reflect.String:
		return value{kind: kindString, text: r.String()}
	case k == reflect.Bool:
		return value{kind: kindBool, boolean: r.Bool()}
	case r.CanInt():
		return value{kind: kindNumber, number: float64(r.Int())}
	case r.CanUint():
		return value{kind: kindNumber, number: float64(r.Uint())}
	case k == reflect.Float64:
		return value{kind: kindNumber, number: r.Float()}
	case k == reflect.Float32:
		// As in JSON, float32(0.1) is 0.1 and not 0.10000000149.
		var buf [32]byte
		return parsedNumber(string(strconv.AppendFloat(buf[:0], r.Float(), 'g', -1, 32)))
	case k == reflect.Slice, k == reflect.Array:
		return value{kind: kindList, container: r.Interface()}
	case k == reflect.Map:
		return value{kind: kindObject, container: r.Interface()}
	}
	return value{kind: kindObject}
}

func parsedNumber(text string) value {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return value{kind: kindObject}
	}
	return value{kind: kindNumber, number: n}
}

// field returns a field of an object. Other values have no fields.
func (v *value) field(key string) value {
	switch m := v.container.(type) {
	case map[string]any:
		return valueOf(m[key])
	case map[string]string:
		if text, ok := m[key]; ok {
			return value{kind: kindString, text: text}
		}
		return value{}
	}
	r := reflect.ValueOf(v.container)
	if r.Kind() != reflect.Map || r.Type().Key().Kind() != reflect.String {
		return value{}
	}
	return reflected(r.MapIndex(reflect.ValueOf(key).Convert(r.Type().Key())))
}

// satisfies reports whether an operator is true for a value, or for any item of a list.
func (v *value) satisfies(op *operator) bool {
	if v.kind != kindList {
		return op.test(v)
	}
	if list, ok := v.container.([]any); ok {
		for _, x := range list {
			if item := valueOf(x); op.test(&item) {
				return true
			}
		}
		return false
	}
	list := reflect.ValueOf(v.container)
	for i := range list.Len() {
		if item := reflected(list.Index(i)); op.test(&item) {
			return true
		}
	}
	return false
}
