package accesslog

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

const (
	combined     = `{client} - - [{time}] "{method} {path} {protocol}" {status} {bytes} "{referer}" "{user_agent}"`
	combinedTime = "02/Jan/2006:15:04:05 +0000"
)

// layout is the compiled format of a log.
type layout struct {
	json   bool
	line   template // the line of a text format, and the body for OTLP
	fields []member // for JSON and OTLP
}

type member struct {
	name  string
	key   []byte // in JSON, with the colon
	value template
}

type template []part

// part is literal text or a field.
type part struct {
	literal string
	field
	delimiter byte // the punctuation that follows the field, or 0
}

func newLayout(c *pb.AccessLog, defaults, summary string) (l *layout, err error) {
	l = &layout{}
	switch c.GetFormat() {
	case "", policy.LogJSON:
		l.json = true
		l.line, err = compile(summary, fields["time"])
	case policy.LogCombined:
		l.line, err = compile(combined, startTime(combinedTime))
	default:
		l.line, err = compile(c.GetFormat(), fields["time"])
	}
	formats := map[string]string{}
	for name := range strings.FieldsSeq(defaults) {
		formats[name] = "{" + name + "}"
	}
	maps.Copy(formats, c.GetFields())
	for _, name := range slices.Sorted(maps.Keys(formats)) {
		if err == nil && formats[name] != "" {
			m := member{name: name, key: append(appendJSONString(nil, []byte(name)), ':')}
			m.value, err = compile(formats[name], fields["time"])
			l.fields = append(l.fields, m)
		}
	}
	return l, err
}

func compile(format string, timeField field) (template, error) {
	parts, err := policy.ParseLogLine("format", format)
	t := make(template, len(parts))
	for n, p := range parts {
		t[n] = part{literal: p.Text, field: fieldNamed(p.Field)}
		switch {
		case p.Field == "time":
			t[n].field = timeField
		case p.Field != "" && t[n].value == nil:
			return nil, fault.Field("format", "the built-in proxy cannot log %q", p.Field)
		case n > 0 && p.Text != "":
			if c := rune(p.Text[0]); c < utf8.RuneSelf && !unicode.IsLetter(c) && !unicode.IsDigit(c) {
				t[n-1].delimiter = byte(c)
			}
		}
	}
	return t, err
}

func (l *layout) appendLine(b []byte, e *entry) []byte {
	if !l.json {
		return append(l.line.appendText(b, e, true), '\n')
	}
	b = append(b, '{')
	separator := ""
	for _, m := range l.fields {
		value := e.scratch[:0]
		for _, p := range m.value {
			if value = append(value, p.literal...); p.value != nil {
				value = p.value(value, e)
			}
		}
		if e.scratch = value; len(value) == 0 {
			continue
		}
		b, separator = append(append(b, separator...), m.key...), ","
		if len(m.value) == 1 && m.value[0].number {
			b = append(b, value...)
		} else {
			b = appendJSONString(b, value)
		}
	}
	return append(b, '}', '\n')
}

// appendText writes a dash for an empty value, and a question mark for one that is not legible.
func (t template) appendText(b []byte, e *entry, escape bool) []byte {
	for _, p := range t {
		if b = append(b, p.literal...); p.value == nil {
			continue
		}
		switch e.scratch = p.value(e.scratch[:0], e); {
		case len(e.scratch) == 0:
			b = append(b, '-')
		case !utf8.Valid(e.scratch) || bytes.ContainsFunc(e.scratch, unicode.IsControl):
			b = append(b, '?')
		case escape && p.untrusted:
			b = appendEscaped(b, e.scratch, p.delimiter)
		default:
			b = append(b, e.scratch...)
		}
	}
	return b
}

func appendEscaped(b, value []byte, delimiter byte) []byte {
	const hex = "0123456789ABCDEF"
	for _, c := range value {
		if c == '"' || c == '\\' || c == delimiter {
			b = append(b, '\\', 'x', hex[c>>4], hex[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}

// appendJSONString replaces invalid UTF-8 with U+FFFD.
func appendJSONString(b, value []byte) []byte {
	b = append(b, '"')
	for len(value) > 0 {
		r, size := utf8.DecodeRune(value)
		switch value = value[size:]; {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case unicode.IsControl(r):
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}
