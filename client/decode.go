package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
)

// An Option changes how a handle obtains its value.
type Option func(*options)

type options struct {
	raw, hasDefault bool
	fallback        any
	validators      []any
}

// Default is the value of a [Watch] handle while its entry does not exist. A value of another type
// than that of the handle is converted through JSON.
func Default(value any) Option {
	return func(o *options) { o.hasDefault, o.fallback = true, value }
}

// Raw selects the stored text of an entry, whatever its format. The type of the handle must be
// string or []byte.
func Raw() Option { return func(o *options) { o.raw = true } }

// Validate treats a value for which check returns an error like one that cannot be decoded. If the
// type of a handle has a method Validate() error, it is called without this option. Both delay the
// updates of all handles while they run, and must not open or close handles.
func Validate[T any](check func(T) error) Option {
	return func(o *options) { o.validators = append(o.validators, check) }
}

// decoder converts entries to values of type T.
type decoder[T any] struct {
	options
	checks []func(T) error
	// textual is set if a text entry is the value itself, rather than JSON.
	textual bool
	// nullable is set if T can represent null. For other types, encoding/json would ignore it.
	nullable bool
	// dynamic is set if T can contain interface values.
	dynamic bool
}

func newDecoder[T any](opts []Option) (*decoder[T], error) {
	d, t := &decoder[T]{}, reflect.TypeFor[T]()
	for _, opt := range opts {
		opt(&d.options)
	}
	if d.raw && t != reflect.TypeFor[string]() && t != reflect.TypeFor[[]byte]() {
		return nil, fault.New(fault.Invalid, "the Raw option requires the type string or []byte, not %s", t)
	}
	for _, v := range d.validators {
		check, ok := v.(func(T) error)
		if !ok || check == nil {
			return nil, fault.New(fault.Invalid, "the Validate option requires a func(%s) error", t)
		}
		d.checks = append(d.checks, check)
	}
	d.nullable = t.Kind() == reflect.Interface || t == reflect.TypeFor[json.RawMessage]()
	d.dynamic = hasInterface(t, map[reflect.Type]bool{})
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	d.textual = t.Kind() == reflect.String && t != reflect.TypeFor[json.Number]() || t.Kind() == reflect.Interface
	return d, nil
}

func hasInterface(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return hasInterface(t.Elem(), seen)
	case reflect.Struct:
		for i := range t.NumField() {
			if hasInterface(t.Field(i).Type, seen) {
				return true
			}
		}
	}
	return t.Kind() == reflect.Interface
}

// defaultValue returns the value of the Default option, or nil if there is none.
func (d *decoder[T]) defaultValue() (*T, error) {
	if !d.hasDefault {
		return nil, nil
	}
	if value, ok := d.fallback.(T); ok || d.fallback == nil {
		return &value, nil
	}
	value := new(T)
	text, err := json.Marshal(d.fallback)
	if plain, ok := d.fallback.(string); ok && d.raw {
		text, err = json.Marshal([]byte(plain)) // T is []byte
	}
	if err == nil {
		err = unmarshal(string(text), value, d.dynamic)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the default is not of type %s", reflect.TypeFor[T]())
	}
	return value, nil
}

// decode returns the validated value of an entry.
func (d *decoder[T]) decode(e *pb.TargetEntry) (*T, error) {
	value := new(T)
	if err := d.decodeInto(e, value); err != nil {
		return nil, fault.Wrap(fault.Decode, err, "cannot use %q as %s", e.GetName(), reflect.TypeFor[T]())
	}
	return value, nil
}

func (d *decoder[T]) decodeInto(e *pb.TargetEntry, value *T) (err error) {
	defer func() { // in a validator or an UnmarshalJSON method
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	if err := d.parse(e, value); err != nil {
		return err
	}
	type validator interface{ Validate() error }
	if v, ok := any(value).(validator); ok {
		err = v.Validate()
	} else if v, ok := any(*value).(validator); ok {
		err = v.Validate()
	}
	for i := 0; err == nil && i < len(d.checks); i++ {
		err = d.checks[i](*value)
	}
	return err
}

func (d *decoder[T]) parse(e *pb.TargetEntry, value *T) error {
	text, isText := e.GetValue(), e.GetFormat() == "text"
	if e.GetError() != "" {
		return errors.New(e.GetError())
	}
	if s, ok := any(value).(*string); ok && (d.raw || isText) {
		*s = text
		return nil
	}
	if b, ok := any(value).(*[]byte); ok && d.raw {
		*b = []byte(text)
		return nil
	}
	if isText && d.textual {
		quoted, _ := json.Marshal(text) // a string always has a JSON form
		text = string(quoted)
	}
	if text = trimJSON(text); text == "null" && !d.nullable {
		return errors.New("the value is null")
	}
	return unmarshal(text, value, d.dynamic)
}

// trimJSON removes white space, and the byte order mark that some editors add.
func trimJSON(text string) string { return strings.TrimSpace(textfile.Decode(text)) }

// unmarshal decodes JSON. With exactNumbers, a number in an interface value becomes a json.Number,
// because a float64 would round large integers.
func unmarshal(text string, value any, exactNumbers bool) error {
	data := []byte(text)
	if !exactNumbers || !json.Valid(data) { // Unmarshal also explains what is invalid
		return json.Unmarshal(data, value)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	return d.Decode(value)
}
