package render

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"
	"time"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
)

// funcs returns the functions that depend on the state of a render.
func (e *execution) funcs() template.FuncMap {
	return template.FuncMap{
		tickFunc:          e.tick,
		"key":             func(name string) (any, error) { return e.entry(name, true) },
		"keyOrDefault":    func(name string, fallback any) (any, error) { return e.entry(name, true, fallback) },
		"keyExists":       e.keyExists,
		"config":          func(name string) (any, error) { return e.entry(name, false) },
		"configOrDefault": func(name string, fallback any) (any, error) { return e.entry(name, false, fallback) },
		"tree":            func(prefix string) ([]Entry, error) { return e.tree(prefix, true) },
		"configTree":      func(prefix string) ([]Entry, error) { return e.tree(prefix, false) },
		"ls":              e.ls,
		"service":         e.service,
		"services":        func() (any, error) { return read[any](e, data.Key{Kind: data.Services}) },
		"flag":            func(name string, pairs ...any) (any, error) { return e.flag(name, pairs) },
		"flagOrDefault":   func(name string, fallback any, pairs ...any) (any, error) { return e.flag(name, pairs, fallback) },
		"fail":            e.fail,
		secretFunc:        e.secret,
		"env":             func(name string) (any, error) { return e.env(name) },
		"envOrDefault":    func(name string, fallback any) (any, error) { return e.env(name, fallback) },
	}
}

// read returns the value of a key, and records the dependency.
func read[T any](e *execution, key data.Key) (T, error) {
	var zero T
	e.mayQuote(strings.TrimSuffix(key.Name, "/"), key.Port, key.Tag, key.Zone)
	value, seen := e.values[key]
	if !seen {
		var err error
		start := time.Now()
		e.used[key] = true
		if value, err = e.in.Store.Get(e.ctx, key); err != nil {
			return zero, err
		}
		e.values[key], e.deadline = value, e.deadline.Add(time.Since(start))
	}
	typed, ok := value.(T)
	if !ok {
		return zero, fault.New(fault.Internal, "the source returned a %T for %q", value, key.Name)
	}
	return typed, nil
}

// orMissing returns a value that was found, or else the fallback, or else an error.
func orMissing(value any, found bool, fallback []any, what, name string) (any, error) {
	switch {
	case found:
		return value, nil
	case len(fallback) > 0:
		return fallback[0], nil
	default:
		return nil, fault.New(fault.NotFound, "%s %q does not exist", what, name)
	}
}

func (e *execution) entries(name string, raw bool) (map[string]any, error) {
	if name == "" || strings.Contains(name, "\n") {
		return nil, errors.New("the name of an entry must be one line that is not empty")
	}
	return read[map[string]any](e, data.Named(raw, name))
}

func (e *execution) entry(name string, raw bool, fallback ...any) (any, error) {
	entries, err := e.entries(name, raw)
	if err != nil {
		return nil, err
	}
	value, found := entries[name]
	return orMissing(value, found, fallback, "config entry", name)
}

func (e *execution) keyExists(name string) (bool, error) {
	entries, err := e.entries(name, true)
	return len(entries) > 0, err
}

// Entry is one item of a prefix.
type Entry struct {
	// Key is the name without the prefix.
	Key   string `json:"key"`
	Name  string `json:"name"`
	Value any    `json:"value"`
}

// tree returns the entries below a path, sorted by name.
func (e *execution) tree(prefix string, raw bool) ([]Entry, error) {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	entries, err := read[map[string]any](e, data.Key{Kind: data.Prefix, Name: prefix, Raw: raw})
	list := make([]Entry, 0, len(entries))
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, Entry{Key: strings.TrimPrefix(name, prefix), Name: name, Value: entries[name]})
	}
	return list, err
}

func (e *execution) ls(prefix string) ([]Entry, error) {
	list, err := e.tree(prefix, true)
	return slices.DeleteFunc(list, func(entry Entry) bool { return strings.Contains(entry.Key, "/") }), err
}

func (e *execution) service(name string, options ...string) ([]data.Endpoint, error) {
	key := data.Key{Kind: data.Service, Name: name}
	if e.labeled {
		key.Kind = data.Instances
	}
	fields := map[string]*string{"port": &key.Port, "tag": &key.Tag, "zone": &key.Zone}
	for i, option := range options {
		field, value, _ := strings.Cut(option, "=")
		if fields[field] == nil || value == "" {
			return nil, fmt.Errorf("option %d must be port=NAME, tag=TAG or zone=ZONE, each at most once", i+1)
		}
		*fields[field], fields[field] = value, nil
	}
	endpoints, err := read[[]data.Endpoint](e, key)
	if advice := consulAdvice(name); advice != "" && fault.Is(err, fault.Invalid) {
		return nil, fault.New(fault.Invalid, "%q is not the name of a service; %s", name, advice)
	}
	return endpoints, err
}

// consulAdvice names the replacement for a query of the form TAG.NAME@DATACENTER~NEAR|FILTER.
func consulAdvice(query string) string {
	name, rest := query, ""
	if i := strings.IndexAny(query, "@~|"); i >= 0 {
		name, rest = query[:i], query[i:]
	}
	advice := fmt.Sprintf("use service %q", name)
	if i := strings.LastIndexByte(name, '.'); i >= 0 {
		advice = fmt.Sprintf("use service %q %q", name[i+1:], "tag="+name[:i])
	} else if rest == "" {
		return ""
	}
	if strings.HasPrefix(rest, "@") {
		advice += ", add the region to its failover plan, and select endpoints by .Region"
	}
	return advice
}

func (e *execution) flag(name string, pairs []any, fallback ...any) (any, error) {
	attributes, err := dict(pairs...)
	if err != nil {
		return nil, err
	}
	evaluate, err := read[data.Evaluator](e, data.Key{Kind: data.Flag, Name: name})
	if err != nil {
		return nil, err
	}
	value, found := evaluate(attributes)
	return orMissing(value, found, fallback, "flag", name)
}

func (e *execution) env(name string, fallback ...any) (any, error) {
	e.mayQuote(name)
	value, found := e.in.LookupEnv(name)
	return orMissing(value, found, fallback, "environment variable", name)
}

func (e *execution) fail(message string) (string, error) {
	e.mayQuote(message)
	return "", fault.New(fault.Invalid, "%s", message)
}
