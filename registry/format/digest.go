package format

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/internal/base/textfile"
	"supercluster/registry/valid"
)

// Limits of structured config values.
const (
	// maxDepth bounds nesting, so that no value can exhaust a stack here or in a client.
	maxDepth = 100
	// extraNodes and extraBytes limit how much YAML aliases can add to a value.
	extraNodes = 100_000
	extraBytes = 1 << 20
)

// Digest validates a value against its format and returns the SHA-256 of its canonical form, in
// lowercase hex. Two values of the same format have the same digest if and only if they are
// equivalent. Digests of different formats are not comparable.
//
// The canonical form of plain text is the text itself, so its digest matches the output of
// sha256sum. The canonical form of the other formats is UTF-8 without white space:
//
//   - null, true, false
//   - a string is in double quotes; only `"`, `\` and control characters below U+0020 are escaped,
//     as \u00xx
//   - a JSON number is its shortest decimal mantissa and an exponent: 0 and -0 are 0e0, 1 and 1.0
//     are 1e0, 1200 is 12e2
//   - a YAML or TOML integer is in decimal, and a float is `f` followed by its shortest float64
//     form, because 1 and 1.0 have different types in these formats
//   - a time is the name of its type followed by a string: timestamp"2001-12-15T02:59:43.1Z" in
//     YAML; time (in UTC), localdatetime, localdate and localtime in TOML
//   - any other YAML tag precedes its value: !circle{"r":3}, !!binary"hi"
//   - lists are [a,b] and maps are {"a":1,"b":2}, with keys sorted by their canonical bytes
//   - a leading byte order mark is ignored, and CRLF is equivalent to LF
//   - YAML is a list of documents, even if there is only one; aliases and merge keys are expanded
func Digest(format pb.Format, value []byte) (string, error) {
	return DigestField("", format, value)
}

// DigestField is like Digest, but reports errors against the value and format fields of a message.
// An empty message means the request itself.
func DigestField(message string, format pb.Format, value []byte) (string, error) {
	if at := invalidUTF8(value); at >= 0 {
		line, column := position(value, at)
		return "", fault.Field(valid.Nested(message, "value"), "is not valid UTF-8: line %d, column %d", line, column).
			WithHint("values must be text: save the value as UTF-8, or encode binary data in base64")
	}
	var (
		canonical []byte
		err       error
	)
	switch format {
	case pb.Format_FORMAT_UNSPECIFIED, pb.Format_FORMAT_TEXT:
		canonical = value
	case pb.Format_FORMAT_JSON:
		canonical, err = canonicalOf(parseJSON, value)
	case pb.Format_FORMAT_YAML:
		canonical, err = canonicalOf(parseYAML, value)
	case pb.Format_FORMAT_TOML:
		canonical, err = canonicalOf(parseTOML, value)
	default:
		return "", fault.Field(valid.Nested(message, "format"), "%d is not a valid format", format).
			WithHint("use json, yaml, toml or text")
	}
	if err != nil {
		return "", withPosition(fault.Field(valid.Nested(message, "value"), "is not valid %s: %s", Name(format), err), err)
	}
	sum := sha256.Sum256(canonical)
	return string(hex.AppendEncode(make([]byte, 0, 2*sha256.Size), sum[:])), nil
}

// canonicalOf parses a value and returns its canonical form. A panic in a third-party parser
// becomes an error, so that no input can crash the server.
func canonicalOf(parse func([]byte) (node, error), value []byte) (out []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			out, err = nil, fmt.Errorf("the parser failed: %v", p)
		}
	}()
	n, err := parse(textfile.Decode(value))
	if err != nil {
		return nil, err
	}
	return n.append(make([]byte, 0, len(value)+16)), nil
}

func invalidUTF8(b []byte) int {
	if utf8.Valid(b) {
		return -1
	}
	for at := 0; at < len(b); {
		r, n := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && n == 1 {
			return at
		}
		at += n
	}
	return -1
}

// position returns the 1-based line and column, in characters, of a byte offset.
func position(b []byte, offset int) (line, column int) {
	line, column = 1, 1
	for at := 0; at < min(offset, len(b)); {
		r, n := utf8.DecodeRune(b[at:])
		at += n
		if r == '\n' {
			line, column = line+1, 1
		} else {
			column++
		}
	}
	return line, column
}

// at returns an error that starts with a position.
func at(line, column int, format string, args ...any) error {
	return &positionError{line, column, fmt.Sprintf(format, args...)}
}

type positionError struct {
	line, column int
	text         string
}

func (e *positionError) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.line, e.column, e.text)
}

// withPosition gives an error the position at which its cause has stopped a parser.
func withPosition(e *fault.Error, cause error) *fault.Error {
	if p, ok := errors.AsType[*positionError](cause); ok {
		return e.WithReason(fault.MalformedValue, fault.Details{"line": strconv.Itoa(p.line), "column": strconv.Itoa(p.column)})
	}
	if p, ok := errors.AsType[*syntax.Error](cause); ok {
		return e.WithReason(fault.MalformedValue, fault.Details{"line": strconv.Itoa(p.Line)})
	}
	return e
}

// explained is like at for a parser error, and adds the likely cause if it is known.
func explained(language syntax.Language, b []byte, line, column int, message string) error {
	e := syntax.Explain(language, b, line, column, message)
	if e.Line != line {
		return e
	}
	return at(line, column, "%s", e.Advice())
}

// node is a parsed value. Scalars and keys are stored in canonical form.
type node struct {
	kind nodeKind
	// text is the value of a scalar, or the tag of a list or map.
	text  string
	items []node
	keys  []string // sorted keys of a map, parallel to items
}

type nodeKind uint8

const (
	scalarNode nodeKind = iota
	listNode
	mapNode
)

func (n node) append(dst []byte) []byte {
	dst = append(dst, n.text...)
	switch n.kind {
	case listNode:
		dst = append(dst, '[')
		for i, item := range n.items {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = item.append(dst)
		}
		return append(dst, ']')
	case mapNode:
		dst = append(dst, '{')
		for i, item := range n.items {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(dst, n.keys[i]...)
			dst = append(dst, ':')
			dst = item.append(dst)
		}
		return append(dst, '}')
	default:
		return dst
	}
}

const hexDigits = "0123456789abcdef"

// stringText returns the canonical form of a string.
func stringText(s string) string {
	b := make([]byte, 0, len(s)+2)
	b = append(b, '"')
	for i := range len(s) {
		if c := s[i]; c < 0x20 || c == '"' || c == '\\' {
			b = append(b, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
		} else {
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}

// entries collects the fields of a map and detects duplicate keys.
type entries struct {
	list []entry
	seen map[string]struct{}
}

type entry struct {
	key   string
	value node
}

// add adds a field. It returns false if the key already exists.
func (e *entries) add(key string, value node) bool {
	if _, twice := e.seen[key]; twice {
		return false
	}
	if e.seen == nil {
		e.seen = map[string]struct{}{}
	}
	e.seen[key] = struct{}{}
	e.list = append(e.list, entry{key, value})
	return true
}

// node returns the map, sorted by key.
func (e *entries) node(tag string) node {
	slices.SortFunc(e.list, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	n := node{kind: mapNode, text: tag, items: make([]node, 0, len(e.list)), keys: make([]string, 0, len(e.list))}
	for _, x := range e.list {
		n.keys = append(n.keys, x.key)
		n.items = append(n.items, x.value)
	}
	return n
}

// OrText returns f, or the text format if f is unspecified.
func OrText(f pb.Format) pb.Format {
	if f == pb.Format_FORMAT_UNSPECIFIED {
		return pb.Format_FORMAT_TEXT
	}
	return f
}

// Name returns the short name of a format, such as "yaml".
func Name(f pb.Format) string {
	return strings.ToLower(strings.TrimPrefix(OrText(f).String(), "FORMAT_"))
}
