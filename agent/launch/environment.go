// Package launch starts a command with config entries and secrets in its environment.
//
// Exec replaces the current process. A Supervisor stays, and restarts the command when the entries
// change. A Leased command runs only while a lease lasts. StartBackground leaves the supervision to its
// caller. All four take over the signals of the process, so a process uses one of them, once.
// Errors name variables and entries, but never contain values.
package launch

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
)

// maxVariable is the limit of Linux for NAME=VALUE. It applies on every system, so that a command
// that starts on a laptop also starts in production.
const maxVariable = 128<<10 - 1

var (
	validName     = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	invalidInName = regexp.MustCompile(`[^A-Za-z0-9_]`)
)

const nameRule = "a variable name consists of letters, digits and _, and does not start with a digit"

// variable maps an entry, one of its fields, or a field of a secret to a name.
type variable struct {
	name, entry string
	// field is the path as it was written. It is empty for the stored text of the entry.
	field string
	// secret is set if entry is the name of a secret. An empty field then means its only one.
	secret bool
}

// prefix maps all entries below a path to names that start with namePrefix.
type prefix struct{ namePrefix, path string }

// Mapping says which entries and secrets become which variables.
type Mapping struct {
	variables []variable
	prefixes  []prefix
	// started is set once Environment has succeeded.
	started bool
}

// ParseMapping parses the values of --env, --env-field, --env-prefix and --secret.
func ParseMapping(envs, fields, prefixes, secrets []string) (*Mapping, error) {
	m := &Mapping{}
	for _, text := range secrets {
		if err := m.addSecret(text); err != nil {
			return nil, err
		}
	}
	for _, text := range envs {
		name, entry, _ := strings.Cut(text, "=")
		if err := m.add("--env", "NAME=ENTRY", variable{name: name, entry: entry}); err != nil {
			return nil, err
		}
	}
	for _, text := range fields {
		name, rest, _ := strings.Cut(text, "=")
		v := variable{name: name}
		if i := strings.LastIndexByte(rest, '#'); i >= 0 && i < len(rest)-1 {
			v.entry, v.field = rest[:i], rest[i+1:]
		}
		if err := m.add("--env-field", "NAME=ENTRY#FIELD", v); err != nil {
			return nil, err
		}
	}
	for _, text := range prefixes {
		p := prefix{path: text}
		if name, path, found := strings.Cut(text, "="); found {
			p = prefix{name, path}
		}
		if p.path == "" || !validName.MatchString(p.namePrefix+"_") {
			return nil, fault.Field("--env-prefix", "%q is not PREFIX or NAME_=PREFIX", text).WithHint(nameRule)
		}
		p.path = strings.TrimSuffix(p.path, "/") + "/"
		m.prefixes = append(m.prefixes, p)
	}
	if len(m.variables)+len(m.prefixes) == 0 {
		return nil, fault.New(fault.Invalid, "no entries are selected").WithHint("specify --env NAME=ENTRY, --env-field, --env-prefix or --secret")
	}
	return m, nil
}

func (m *Mapping) add(flag, form string, v variable) error {
	switch {
	case v.entry == "" || strings.Contains(v.entry, "\n"):
		return fault.Field(flag, "%q must be given as %s", v.name, form)
	case !validName.MatchString(v.name):
		return fault.Field(flag, "%q is not a valid name", v.name).WithHint(nameRule)
	case slices.ContainsFunc(m.variables, func(other variable) bool { return other.name == v.name }):
		return fault.Field(flag, "specifies %s twice", v.name)
	}
	m.variables = append(m.variables, v)
	return nil
}

// Environment returns base with the variables of the mapping, sorted by name. A later prefix
// overrides an earlier one, and a named variable overrides all prefixes. Only entries that give a
// valid environment reach the cache file.
func (m *Mapping) Environment(ctx context.Context, store *data.Store, base []string) ([]string, error) {
	values, reading := map[string]string{}, store.NewReading()
	for _, p := range m.prefixes {
		if err := p.read(ctx, reading, m.started, values); err != nil {
			return nil, err
		}
	}
	for _, raw := range []bool{true, false} {
		selected := slices.DeleteFunc(slices.Clone(m.variables), func(v variable) bool { return v.secret || (v.field == "") != raw })
		if err := readVariables(ctx, reading, raw, selected, values); err != nil {
			return nil, err
		}
	}
	for _, v := range m.variables {
		if !v.secret {
			continue
		}
		if err := v.readSecret(ctx, reading, values); err != nil {
			return nil, err
		}
	}
	reading.Accept()
	m.started = true
	env := slices.DeleteFunc(slices.Clone(base), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		_, replaced := values[name]
		return replaced
	})
	for _, name := range slices.Sorted(maps.Keys(values)) {
		env = append(env, name+"="+values[name])
	}
	return env, nil
}

func readEntries(ctx context.Context, reading *data.Reading, key data.Key) (map[string]any, error) {
	value, err := reading.Get(ctx, key)
	entries, _ := value.(map[string]any) // nil after an error
	return entries, err
}

// readVariables reads the entries of variables with as few keys as possible, because each key is
// read at one revision. It reports all missing entries.
func readVariables(ctx context.Context, reading *data.Reading, raw bool, variables []variable, values map[string]string) error {
	var names, missing []string
	for _, v := range variables {
		names = append(names, v.entry)
	}
	slices.Sort(names)
	entries := map[string]any{}
	for chunk := range slices.Chunk(slices.Compact(names), data.MaxNames) {
		some, err := readEntries(ctx, reading, data.Named(raw, chunk...))
		if err != nil {
			return err
		}
		maps.Copy(entries, some)
	}
	for _, v := range variables {
		if value, found := entries[v.entry]; !found {
			missing = append(missing, v.missing())
		} else if err := v.set(values, value); err != nil {
			return err
		}
	}
	if len(missing) > 0 {
		return fault.List(fault.NotFound, missing)
	}
	return nil
}

func (v variable) missing() string {
	e := fault.New(fault.NotFound, "%s: config entry %q does not exist", v.name, v.entry)
	if v.field == "" && strings.Contains(v.entry, "#") {
		e = e.WithHint("use --env-field to select a field")
	}
	return e.Text()
}

// path splits the field, which is a JSON Pointer or keys separated by dots.
func (v variable) path() []string {
	pointer, isPointer := strings.CutPrefix(v.field, "/")
	if !isPointer {
		return strings.Split(v.field, ".")
	}
	steps := strings.Split(pointer, "/")
	for i, step := range steps {
		steps[i] = strings.NewReplacer("~1", "/", "~0", "~").Replace(step)
	}
	return steps
}

// set stores the text of the variable, given the value of its entry.
func (v variable) set(values map[string]string, value any) error {
	if v.field != "" {
		if text, isText := value.(string); isText {
			value, _ = data.Decode([]byte(text)) // text that is not JSON has no fields
		}
		if value, _ = data.Field(value, v.path()...); value == nil {
			return fault.New(fault.NotFound, "%s: config entry %q has no field %q, or the field is null", v.name, v.entry, v.field)
		}
	}
	text, err := data.Text(value)
	if err != nil {
		return fault.New(fault.Invalid, "%s: config entry %q: %v", v.name, v.entry, err)
	}
	return v.store(values, text)
}

// store sets the variable, if the environment can hold the text.
func (v variable) store(values map[string]string, text string) error {
	origin := fmt.Sprintf("config entry %q", v.entry)
	if v.secret {
		origin = fmt.Sprintf("field %q of secret %q", v.field, v.entry)
	}
	switch {
	case strings.ContainsRune(text, 0):
		return fault.New(fault.Invalid, "%s: %s contains a NUL byte, which an environment variable cannot hold", v.name, origin).
			WithHint(useAgent)
	case len(v.name)+len("=")+len(text) > maxVariable:
		return fault.New(fault.TooLarge, "%s: %s has %d bytes, but a variable and its name must be smaller than 128 KiB", v.name, origin, len(text)).
			WithHint(useAgent)
	}
	values[v.name] = text
	return nil
}

const useAgent = "write the value to a file with `supercluster agent`"

// read adds the variables of the prefix. An empty prefix is probably misspelled, unless the command
// has started with it, in this process or in the one that wrote the cache file.
func (p prefix) read(ctx context.Context, reading *data.Reading, started bool, values map[string]string) error {
	key := data.Key{Kind: data.Prefix, Name: p.path, Raw: true}
	entries, err := readEntries(ctx, reading, key)
	if err != nil {
		return err
	}
	if len(entries) == 0 && !started && !reading.Cached(key) {
		return fault.New(fault.NotFound, "no config entry has the prefix %q", p.path)
	}
	origins := map[string]string{}
	for _, entry := range slices.Sorted(maps.Keys(entries)) {
		name := p.namePrefix + strings.ToUpper(invalidInName.ReplaceAllString(strings.TrimPrefix(entry, p.path), "_"))
		if !validName.MatchString(name) {
			return fault.New(fault.Invalid, "config entry %q would become the variable %s, which starts with a digit", entry, name).
				WithHint("add a prefix to the names, as in --env-prefix APP_=%s", p.path)
		}
		if other, taken := origins[name]; taken {
			return fault.New(fault.Invalid, "config entries %q and %q would both become the variable %s", other, entry, name).WithHint("rename one of them")
		}
		origins[name] = entry
		if err := (variable{name: name, entry: entry}).set(values, entries[entry]); err != nil {
			return err
		}
	}
	return nil
}
