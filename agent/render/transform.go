package render

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"text/template"
	"unicode"

	"go.yaml.in/yaml/v4"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
)

// transforms are the functions that depend only on their arguments. The subject is the last argument,
// so that they work in pipelines.
var transforms = template.FuncMap{
	printFunc: data.Text,

	"printf":   printf,
	"print":    printing(fmt.Sprint),
	"println":  printing(fmt.Sprintln),
	"html":     printing(template.HTMLEscaper),
	"js":       printing(template.JSEscaper),
	"urlquery": printing(template.URLQueryEscaper),

	"toLower":      onText(strings.ToLower),
	"toUpper":      onText(strings.ToUpper),
	"trimSpace":    onText(strings.TrimSpace),
	"trimPrefix":   func(prefix, s string) string { return strings.TrimPrefix(s, prefix) },
	"trimSuffix":   func(suffix, s string) string { return strings.TrimSuffix(s, suffix) },
	"hasPrefix":    func(prefix, s string) bool { return strings.HasPrefix(s, prefix) },
	"hasSuffix":    func(suffix, s string) bool { return strings.HasSuffix(s, suffix) },
	"replaceAll":   replaceAll,
	"split":        split,
	"join":         join,
	"indent":       indent,
	"base64Encode": onText(func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }),
	"base64Decode": base64Decode,
	"shellQuote":   onText(func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }),
	"quote":        quote,

	"parseBool":    parseBool,
	"parseJSON":    func(text string) (any, error) { return data.Decode([]byte(text)) },
	"toJSON":       func(value any) (string, error) { return data.JSON(value, "") },
	"toJSONPretty": func(value any) (string, error) { return data.JSON(value, "  ") },
	"toYAML":       toYAML,

	"list":           func(items ...any) []any { return append([]any{}, items...) },
	"contains":       contains,
	"dict":           dict,
	"index":          index,
	"fieldOrDefault": fieldOrDefault,

	"add":      arithmetic('+'),
	"subtract": arithmetic('-'),
	"multiply": arithmetic('*'),
	"divide":   arithmetic('/'),
	"eq":       equalsAny,
	"ne":       func(a, b any) (bool, error) { same, err := equalsAny(a, b); return !same, err },
	"lt":       ordered(func(order int) bool { return order < 0 }),
	"le":       ordered(func(order int) bool { return order <= 0 }),
	"gt":       ordered(func(order int) bool { return order > 0 }),
	"ge":       ordered(func(order int) bool { return order >= 0 }),
}

// onText applies a string function to the text of any value.
func onText(f func(string) string) func(any) (string, error) {
	return func(value any) (string, error) {
		text, err := data.Text(value)
		return f(text), err
	}
}

// parseBool accepts a boolean or its text, so that the format of an entry does not matter.
func parseBool(value any) (bool, error) {
	text, _ := data.Text(value) // null has no text, and fails below
	b, err := strconv.ParseBool(strings.TrimSpace(text))
	if err != nil {
		return false, errors.New("the value is not true, false, 1 or 0")
	}
	return b, nil
}

func quote(value any) (string, error) {
	text, err := data.Text(value)
	if err != nil {
		return "", err
	}
	quoted, err := data.JSON(text, "")
	return string(fault.VisibleJSON([]byte(quoted))), err // YAML forbids some characters that JSON allows
}

func replaceAll(old, replacement, s string) (string, error) {
	if len(s)+strings.Count(s, old)*(len(replacement)-len(old)) > MaxOutput {
		return "", errTooLarge
	}
	return strings.ReplaceAll(s, old, replacement), nil
}

func split(separator, s string) []string {
	if s == "" {
		return []string{}
	}
	return strings.Split(s, separator)
}

func join(separator string, list any) (string, error) {
	v := reflect.ValueOf(list)
	if v.Kind() != reflect.Slice {
		return "", errors.New("the value is not a list")
	}
	texts, size := make([]string, v.Len()), 0
	for i := range texts {
		var err error
		if texts[i], err = data.Text(v.Index(i).Interface()); err != nil {
			return "", err
		}
		if size += len(texts[i]) + len(separator); size > MaxOutput {
			return "", errTooLarge
		}
	}
	return strings.Join(texts, separator), nil
}

func indent(spaces int, s string) (string, error) {
	if spaces < 0 || spaces > 256 {
		return "", errors.New("the width must be from 0 to 256")
	}
	var out strings.Builder
	for line := range strings.Lines(s) {
		if strings.TrimRight(line, "\r\n") != "" {
			out.WriteString(strings.Repeat(" ", spaces))
		}
		if out.WriteString(line); out.Len() > MaxOutput {
			return "", errTooLarge
		}
	}
	return out.String(), nil
}

func base64Decode(s string) (string, error) {
	decoded, err := base64.StdEncoding.DecodeString(s)
	return string(decoded), err
}

func toYAML(value any) (string, error) {
	text, err := data.JSON(value, "")
	if err != nil {
		return "", err
	}
	if value, err = data.Decode([]byte(text)); err != nil {
		return "", err
	}
	var out strings.Builder
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	if e.Encode(forYAML(value)) != nil || e.Close() != nil {
		return "", errors.New("the value has no YAML form")
	}
	return strings.TrimSuffix(out.String(), "\n"), nil
}

// forYAML replaces, in place, the values that the encoder would write with an exponent or as a block,
// whose meaning depends on the text that follows it.
func forYAML(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, item := range v {
			v[key] = forYAML(item)
		}
	case []any:
		for i, item := range v {
			v[i] = forYAML(item)
		}
	case data.Decimal, json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(v)}
	case string:
		if strings.ContainsFunc(v, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: v}
		}
	}
	return value
}

func dict(pairs ...any) (map[string]any, error) {
	object := make(map[string]any, len(pairs)/2)
	for i := 0; i < len(pairs); i += 2 {
		key, ok := pairs[i].(string)
		if !ok || i+1 == len(pairs) {
			return nil, errors.New("expected pairs of a name and a value")
		}
		object[key] = pairs[i+1]
	}
	return object, nil
}

// index replaces the built-in function, which ignores missingkey=error.
func index(value any, path ...any) (any, error) {
	for i, step := range path {
		var found bool
		if value, found = item(value, step); !found {
			return nil, fmt.Errorf("key or index %d of %d does not exist", i+1, len(path))
		}
	}
	return value, nil
}

func item(collection, step any) (any, bool) {
	if key, ok := step.(string); ok {
		return data.Field(collection, key)
	}
	list, at := reflect.ValueOf(collection), reflect.ValueOf(step)
	if list.Kind() != reflect.Slice || !at.CanInt() || at.Int() < 0 || at.Int() >= int64(list.Len()) {
		return nil, false
	}
	return list.Index(int(at.Int())).Interface(), true
}

// fieldOrDefault fails if the path leads through a value that cannot have the field, because the
// default would hide that an entry has the wrong format. If the path finds nothing, its end is tried as
// one key that contains dots.
func fieldOrDefault(path string, fallback, value any) (any, error) {
	var dotted any
	for more := true; more; {
		if object, ok := value.(map[string]any); ok && object[path] != nil {
			dotted, fallback = object[path], object[path]
		}
		var step string
		step, path, more = strings.Cut(path, ".")
		position, err := strconv.Atoi(step)
		switch object, isObject := value.(map[string]any); {
		case value == nil || value == "":
			return fallback, nil
		case isObject:
			value = object[step]
		case err == nil && reflect.TypeOf(value).Kind() == reflect.Slice:
			value, _ = item(value, position)
		case dotted != nil:
			return dotted, nil
		default:
			return nil, errors.New("the path leads through a value that is not an object; for an entry in the format text, use `parseJSON`")
		}
	}
	if value == nil {
		return fallback, nil
	}
	return value, nil
}

func contains(wanted, list any) (bool, error) {
	v := reflect.ValueOf(list)
	if v.Kind() != reflect.Slice {
		return false, errors.New("the value is not a list")
	}
	for i := range v.Len() {
		if same, err := equal(wanted, v.Index(i).Interface()); same || err != nil {
			return same, err
		}
	}
	return false, nil
}
