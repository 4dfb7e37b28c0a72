package data

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Integer is a whole number. JSON has one number type, so it also accepts the verbs for floats.
type Integer int64

// Format implements fmt.Formatter.
func (n Integer) Format(f fmt.State, verb rune) {
	switch {
	case strings.ContainsRune("eEfFgG", verb):
		fmt.Fprintf(f, fmt.FormatString(f, verb), float64(n))
	case verb == 's':
		fmt.Fprintf(f, fmt.FormatString(f, 'd'), int64(n))
	case verb == 'q': // not the character with that code
		fmt.Fprintf(f, fmt.FormatString(f, verb), strconv.FormatInt(int64(n), 10))
	default:
		fmt.Fprintf(f, fmt.FormatString(f, verb), int64(n))
	}
}

// Decimal is a number that prints without an exponent.
type Decimal float64

func (d Decimal) String() string { return strconv.FormatFloat(float64(d), 'f', -1, 64) }

// MarshalJSON implements json.Marshaler.
func (d Decimal) MarshalJSON() ([]byte, error) { return []byte(d.String()), nil }

// Decode parses JSON. Numbers become an Integer or a Decimal, or stay a json.Number if they are
// too large for both. The error does not quote the text.
func Decode(text []byte) (any, error) {
	var value any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if !json.Valid(text) || d.Decode(&value) != nil {
		return nil, errors.New("the text is not valid JSON")
	}
	return normalize(value), nil
}

// normalize returns a copy of a decoded value with the number types of this package.
func normalize(value any) any {
	switch v := value.(type) {
	case map[string]any:
		object := make(map[string]any, len(v))
		for key, item := range v {
			object[key] = normalize(item)
		}
		return object
	case []any:
		list := make([]any, len(v))
		for i, item := range v {
			list[i] = normalize(item)
		}
		return list
	case float64:
		return Number(v)
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return Integer(n)
		}
		if f, err := v.Float64(); err == nil && strings.ContainsAny(string(v), ".eE") {
			return Number(f)
		}
	}
	return value
}

// Number returns f as an Integer if that is exact, and otherwise as a Decimal.
func Number(f float64) any {
	if f == math.Trunc(f) && math.Abs(f) <= 1<<53 {
		return Integer(f)
	}
	return Decimal(f)
}

// Text returns a string unchanged, and any other value as compact JSON. Null has no text.
func Text(value any) (string, error) {
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Invalid:
		return "", errors.New("the value is null")
	case reflect.String:
		return v.String(), nil
	case reflect.Float64:
		return Decimal(v.Float()).String(), nil
	default:
		return JSON(value, "")
	}
}

// JSON encodes a value with sorted keys and without HTML escapes. An empty indent gives one line.
func JSON(value any, indent string) (string, error) {
	if hasBinary(value) {
		return "", errors.New("the value is not valid UTF-8; encode it with base64Encode")
	}
	var out strings.Builder
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if e.Encode(value) != nil {
		return "", errors.New("the value has no JSON form")
	}
	return strings.TrimSuffix(out.String(), "\n"), nil
}

// hasBinary reports whether a value contains bytes that encoding/json would silently replace.
func hasBinary(value any) bool {
	switch v := value.(type) {
	case string:
		return !utf8.ValidString(v)
	case []string:
		return slices.ContainsFunc(v, func(item string) bool { return !utf8.ValidString(item) })
	case []any:
		return slices.ContainsFunc(v, hasBinary)
	case map[string]any:
		for key, item := range v {
			if hasBinary(key) || hasBinary(item) {
				return true
			}
		}
	}
	return false
}

// Field returns the value at a path of object keys and list indexes.
func Field(value any, path ...string) (any, bool) {
	for _, step := range path {
		switch v := value.(type) {
		case map[string]any:
			var found bool
			if value, found = v[step]; !found {
				return nil, false
			}
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i < 0 || i >= len(v) {
				return nil, false
			}
			value = v[i]
		default:
			return nil, false
		}
	}
	return value, true
}
