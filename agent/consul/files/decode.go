package files

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"supercluster/api/consul/wire"
	"supercluster/internal/base/syntax"
)

// fold makes the spellings of a key equal, such as service_id and ServiceID.
func fold(key string) string { return strings.ToLower(strings.ReplaceAll(key, "_", "")) }

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// items returns the elements of a list. Any other value is a list of one.
func items(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// pairs visits the keys of an object that are not null. Converters from HCL to JSON put objects into
// lists, so it also accepts those.
func (r *reader) pairs(n *yaml.Node, what string, visit func(key, value *yaml.Node)) {
	for _, object := range items(n) {
		if object.Kind != yaml.MappingNode {
			r.problem(object, "%s must be an object", what)
			continue
		}
		seen := map[string]int{}
		for pair := range slices.Chunk(object.Content, 2) {
			key, value := pair[0], pair[1]
			if line, repeated := seen[key.Value]; repeated && value.Kind == yaml.ScalarNode {
				r.problem(key, "%s is already set on line %d", key.Value, line)
			} else if seen[key.Value] = key.Line; !isNull(value) {
				visit(key, value)
			}
		}
	}
}

// decode stores a value in what to points to. name is its key, for problems.
func (r *reader) decode(n *yaml.Node, name string, to any) {
	r.assign(n, name, reflect.ValueOf(to).Elem())
}

func (r *reader) assign(n *yaml.Node, name string, to reflect.Value) {
	switch p := to.Addr().Interface().(type) {
	case *wire.Duration:
		d, err := time.ParseDuration(n.Value)
		if *p = wire.Duration(d); n.Kind != yaml.ScalarNode || err != nil && n.Value != "" || d < 0 {
			r.problem(n, `%s must be a duration with a unit, such as "10s"`, name)
		}
		return
	case **wire.Weights:
		if *p == nil { // unlike in the API, each has a default
			*p = &wire.Weights{Passing: 1, Warning: 1}
		}
	case *any:
		*p = r.untyped(n)
		return
	}
	switch to.Kind() {
	case reflect.Pointer:
		if to.IsNil() {
			to.Set(reflect.New(to.Type().Elem()))
		}
		r.assign(n, name, to.Elem())
	case reflect.Struct:
		r.fields(n, name, to)
	case reflect.Slice:
		for _, item := range items(n) {
			to.Set(reflect.Append(to, reflect.Zero(to.Type().Elem())))
			r.assign(item, name, to.Index(to.Len()-1))
		}
	case reflect.Map:
		if to.IsNil() {
			to.Set(reflect.MakeMap(to.Type()))
		}
		r.pairs(n, name, func(key, value *yaml.Node) {
			element := reflect.New(to.Type().Elem()).Elem()
			r.assign(value, name+"."+key.Value, element)
			to.SetMapIndex(reflect.ValueOf(key.Value), element)
		})
	default:
		r.scalar(n, name, to)
	}
}

// fields reads an object. It reads check last, because Consul numbers it after the checks of a service.
func (r *reader) fields(n *yaml.Node, name string, object reflect.Value) {
	var last [][2]*yaml.Node
	r.pairs(n, name, func(key, value *yaml.Node) {
		if fold(key.Value) == "check" {
			last = append(last, [2]*yaml.Node{key, value})
		} else {
			r.field(key, value, name, object)
		}
	})
	for _, pair := range last {
		r.field(pair[0], pair[1], name, object)
	}
}

// proxyPart reads a field of a proxy that is kept as JSON. It returns false for any other key.
func (r *reader) proxyPart(key, value *yaml.Node, proxy *wire.Proxy) bool {
	for _, part := range proxy.Parts() {
		if fold(part.Name) == fold(key.Value) {
			typed := reflect.New(part.Type).Interface()
			_ = json.Unmarshal(*part.JSON, typed) // it is empty unless the block is repeated
			r.decode(value, key.Value, typed)
			*part.JSON, _ = json.Marshal(typed) // it has only JSON values
			return true
		}
	}
	return false
}

func (r *reader) field(key, value *yaml.Node, parent string, object reflect.Value) {
	if proxy, ok := object.Addr().Interface().(*wire.Proxy); ok && r.proxyPart(key, value, proxy) {
		return
	}
	name := fold(key.Value)
	if _, isService := object.Addr().Interface().(*wire.ServiceDefinition); isService && name == "check" {
		name = "checks" // so that the block can be repeated
	}
	field := object.FieldByNameFunc(func(field string) bool { return fold(field) == name && field != "CheckProbe" })
	switch {
	case field.IsValid():
		if r.assign(value, key.Value, field); name == "token" {
			r.token(value, false)
		}
	case name == "script":
		r.problem(key, `script is not supported; use args = ["/bin/sh", "-c", "COMMAND"]`)
	default:
		r.unknown(key, " in "+parent)
	}
}

func (r *reader) unknown(key *yaml.Node, where string) {
	if odd := syntax.OddCharacter(key.Value); odd != "" {
		where += ": " + odd
	}
	r.problem(key, "unknown key %q%s", key.Value, where)
}

func (r *reader) scalar(n *yaml.Node, name string, to reflect.Value) {
	valid, expected := n.Kind == yaml.ScalarNode && !isNull(n), "a string"
	switch to.Kind() {
	case reflect.Bool:
		value, ok := syntax.Bool(n.Value)
		to.SetBool(value)
		valid, expected = ok, "true or false"
	case reflect.Int:
		number, err := strconv.ParseFloat(n.Value, 64)
		to.SetInt(int64(int32(number)))
		// HCL reads a number with a leading zero as octal.
		valid, expected = err == nil && number == float64(to.Int()) && syntax.Decimal(n.Value) == n.Value, "a whole number without leading zeros"
	default:
		to.SetString(n.Value)
	}
	if !valid {
		r.problem(n, "%s must be %s", name, expected)
	}
}

// untyped returns a value that has no schema. A repeated block becomes a list.
func (r *reader) untyped(n *yaml.Node) any {
	switch n.Kind {
	case yaml.MappingNode:
		object := map[string]any{}
		r.pairs(n, "", func(key, value *yaml.Node) {
			name, v := key.Value, r.untyped(value)
			switch earlier := object[name].(type) {
			case nil:
				object[name] = v
			case []any:
				object[name] = append(earlier, v)
			default:
				object[name] = []any{earlier, v}
			}
		})
		return object
	case yaml.SequenceNode:
		list := []any{}
		for _, item := range n.Content {
			list = append(list, r.untyped(item))
		}
		return list
	}
	var value any
	if n.Tag == "!!str" || json.Unmarshal([]byte(n.Value), &value) != nil {
		return n.Value
	}
	return value
}
