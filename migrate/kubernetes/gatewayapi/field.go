package gatewayapi

import (
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// field is a value in a manifest. The methods accept nil, which stands for a missing field.
type field struct {
	key, text string
	at        conversion.Position
	// children are the fields of a mapping or the items of a list.
	children        []*field
	isList, isValue bool
	// read is set once the conversion has used the value.
	read bool
	// directive holds the verdict of a value.
	directive *conversion.Directive
}

// get returns the field at a path of keys.
func (f *field) get(keys ...string) *field {
	if f == nil || len(keys) == 0 {
		return f
	}
	for _, child := range f.children {
		if child.key == keys[0] && !f.isList {
			return child.get(keys[1:]...)
		}
	}
	return nil
}

// items returns the items of a list.
func (f *field) items() []*field {
	if f == nil || !f.isList {
		return nil
	}
	return f.children
}

// entries returns the fields of a mapping.
func (f *field) entries() []*field {
	if f == nil || f.isList {
		return nil
	}
	return f.children
}

// or returns a value, or a default if it is missing.
func (f *field) or(otherwise string) string {
	if f == nil || !f.isValue {
		return otherwise
	}
	f.read = true
	return f.text
}

func (f *field) value() string { return f.or("") }

func (f *field) values() (all []string) {
	for _, item := range f.items() {
		all = append(all, item.value())
	}
	return all
}

// number returns a value that is not negative. Any other value stays unread.
func (f *field) number(otherwise uint32) uint32 {
	if f == nil {
		return otherwise
	}
	n, err := strconv.ParseUint(f.text, 10, 31)
	if f.read = err == nil; err != nil {
		return otherwise
	}
	return uint32(n)
}

// duration returns a duration such as 1m30s. Any other value stays unread.
func (f *field) duration() (time.Duration, bool) {
	if f == nil {
		return 0, false
	}
	d, err := time.ParseDuration(f.text)
	f.read = err == nil && d >= 0
	return d, f.read
}

// each calls visit for every value in a field.
func (f *field) each(visit func(*field)) {
	if f == nil {
		return
	}
	if f.isValue {
		visit(f)
	}
	for _, child := range f.children {
		child.each(visit)
	}
}

func (f *field) judge(verdict func(*conversion.Directive, string, ...any), note string, args []any) {
	f.each(func(value *field) {
		if value.read = true; value.directive == nil {
			value.directive = &conversion.Directive{}
		}
		verdict(value.directive, note, args...)
	})
}

func (f *field) manual(what string, args ...any) { f.judge((*conversion.Directive).Manual, what, args) }

func (f *field) differs(how string, args ...any) { f.judge((*conversion.Directive).Differs, how, args) }

func (f *field) notNeeded(why string, args ...any) {
	f.judge((*conversion.Directive).NotNeeded, why, args)
}

// understood reports whether all values in a field were read. The others become manual steps.
func (f *field) understood(consequence string) bool {
	all := true
	f.each(func(value *field) {
		if !value.read {
			value.manual("the field is unknown or its value is invalid%s", consequence)
			all = false
		}
	})
	return all
}

// notes returns the distinct notes of a verdict in a field, each after the path of its first value.
func (f *field) notes(verdict conversion.Verdict, path string) (all []string) {
	seen := map[string]bool{}
	var walk func(f *field, path []any)
	walk = func(f *field, path []any) {
		if d := f.directive; d != nil && d.Verdict == verdict && !seen[d.Note()] {
			seen[d.Note()] = true
			all = append(all, pathText(path)+": "+strings.ReplaceAll(d.Note(), closed, ""))
		}
		for i, child := range f.children {
			if f.isList {
				walk(child, append(path, i))
			} else {
				walk(child, append(path, child))
			}
		}
	}
	if f != nil {
		walk(f, append(make([]any, 0, 16), path))
	}
	return all
}

// pathText formats a start, followed by fields and list indexes.
func pathText(path []any) string {
	var b strings.Builder
	for _, step := range path {
		switch s := step.(type) {
		case *field:
			b.WriteString("." + s.key)
		case int:
			b.WriteString("[" + strconv.Itoa(s) + "]")
		case string:
			b.WriteString(s)
		}
	}
	return b.String()
}

var secretName = lazy.Regexp(`(?i)auth|token|secret|key|password|cookie|credential`)

// declare adds a directive for every value in a field. The values of sensitive headers are left out.
func (f *field) declare(r *conversion.Result, path string, secret bool) {
	if f == nil {
		return
	}
	if f.isValue {
		text := f.text
		if secret {
			text = "(hidden)"
		}
		f.directive = r.Directive(f.at, path+": "+text)
	}
	name := f.get("name")
	for i, child := range f.children {
		below := strings.TrimPrefix(path+"."+child.key, ".")
		if f.isList {
			below = path + "[" + strconv.Itoa(i) + "]"
		}
		// The start of a long path is dropped, since a report shows only the start of a directive.
		if parts := strings.Split(below, "."); len(parts) > 3 {
			below = strings.Join(parts[len(parts)-3:], ".")
		}
		child.declare(r, below, secret || child.key == "value" && name != nil && secretName().MatchString(name.text))
	}
}

// directives returns the directives of the values in some fields.
func directives(fields ...*field) (all []*conversion.Directive) {
	for _, f := range fields {
		f.each(func(value *field) { all = append(all, value.directive) })
	}
	return all
}
