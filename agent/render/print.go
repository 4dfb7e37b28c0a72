package render

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"supercluster/agent/data"
)

// The built-in functions that format values write `<nil>`, Go syntax and their own errors into the
// output. Their replacements print a value as an action does, or fail.

// printable rejects null, and replaces objects and lists with their JSON text.
func printable(values []any) (out []any, err error) {
	out = slices.Clone(values)
	for i, value := range values {
		switch v := reflect.ValueOf(value); {
		case v.CanInt():
			out[i] = data.Integer(v.Int())
		case v.CanFloat():
			out[i] = data.Number(v.Float())
		case v.Kind() != reflect.Bool:
			if out[i], err = data.Text(value); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

func printing(builtin func(...any) string) func(...any) (string, error) {
	return func(values ...any) (string, error) {
		values, err := printable(values)
		return builtin(values...), err
	}
}

func printf(format string, values ...any) (string, error) {
	values, err := printable(values)
	if err != nil {
		return "", err
	}
	// Package fmt marks its errors with `%!`. The trial has no other text that could contain that.
	blank := slices.Clone(values)
	for i, value := range blank {
		if _, isText := value.(string); isText {
			blank[i] = ""
		}
	}
	if strings.Contains(fmt.Sprintf(strings.ReplaceAll(format, "%%", "_"), blank...), "%!") {
		return "", errors.New("the format does not match the number or the types of the values; `key` returns text, which `parseJSON` converts")
	}
	return fmt.Sprintf(format, values...), nil
}
