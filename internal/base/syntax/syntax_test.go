package syntax

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
)

// read gives what a file holds in flow style, a document a line, or the error.
func read(text string) string {
	documents, err := Documents("f", []byte(text))
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, d := range documents {
		all = append(all, shown(d))
	}
	return strings.Join(all, "\n")
}

func shown(n *yaml.Node) string {
	var parts []string
	for _, c := range n.Content {
		parts = append(parts, shown(c))
	}
	switch n.Kind {
	case yaml.MappingNode:
		return "{" + strings.Join(parts, " ") + "}"
	case yaml.SequenceNode:
		return "[" + strings.Join(parts, " ") + "]"
	case yaml.ScalarNode:
		return strings.TrimPrefix(n.Tag, "!!") + ":" + n.Value
	default:
		return strings.Join(parts, " ")
	}
}

// utf16Of is a text as Windows saves "Unicode".
func utf16Of(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestDocuments(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{`{"team": "\ud83d\ude00", "path": "\/healthz"}`, "{str:team str:😀 str:path str:/healthz}"},
		{"{\n\t\"a\": [1, -2.5e3, true, null, \"1\", {}]\n}", "{str:a [int:1 float:-2.5e3 bool:true null:null str:1 {}]}"},
		{`{"<<": {"a": "x"}, "b": 18446744073709551616}`, "{str:<< {str:a str:x} str:b float:18446744073709551616}"},
		{"{\"a\": 1}\n{\"a\": 2}\n", "{str:a int:1}\n{str:a int:2}"}, // as jq -c prints
		{"{a: 1,}", "{str:a int:1}"},
		{Mark + `{"a": 1}`, "{str:a int:1}"},
		{Mark + "a: 1\n", "{str:a int:1}"},
		{Mark + "a: 1\n" + Mark + "---\n" + Mark + "a: 2\n", "{str:a int:1}\n{str:a int:2}"}, // joined files
		{utf16Of(binary.LittleEndian, Mark+"a: ü😀\n"), "{str:a str:ü😀}"},
		{utf16Of(binary.BigEndian, Mark+`{"a": "ü"}`), "{str:a str:ü}"},
		{"a: 1\r\nb: |\r\n  x\r\n  y\r\n", "{str:a int:1 str:b str:x\ny\n}"},
		{"{\r\n\"a\": 1\r\n}\r\n", "{str:a int:1}"},
		{"a: &x {k: 1}\nb: *x\n", "{str:a {str:k int:1} str:b {str:k int:1}}"},
		{"a: &x {k: 1, l: 2}\nb: {<<: *x, k: 3}\n", "{str:a {str:k int:1 str:l int:2} str:b {str:k int:3 str:l int:2}}"},
		{"b: {<<: [{k: 1}, {k: 2, l: 3}]}", "{str:b {str:k int:1 str:l int:3}}"},
		{"%YAML 1.2\n---\na: 1\n...\n# x\n%YAML 1.2\n---\na: \"%YAML 1.2\"\n", "{str:a int:1}\n{str:a str:%YAML 1.2}"},
		{"%YAML 1.3 # x\n  # y\n\r\n---\na: 1\n", "{str:a int:1}"},
		{"a: [::1, x, :80]\nb: {c: ::1}\n", "{str:a [str:::1 str:x str::80] str:b {str:c str:::1}}"},
		{`a: "\/x\ud83d\ude00\\/"`, `{str:a str:/x😀\/}`},
		// Only quotes have escapes.
		{"a: \"\\/ [::1]\"\nb: '\\/ :80'\nc: |\n  \\/ \\ud83d\\ude00 [::1]\nd: x\\/y # \\/\n", "{str:a str:/ [::1] str:b str:\\/ :80 str:c str:\\/ \\ud83d\\ude00 [::1]\n str:d str:x\\/y}"},
		{"a: [tar, -]\nb: [-,-,-]\nc: {d: -}\n", "{str:a [str:tar str:-] str:b [str:- str:- str:-] str:c {str:d str:-}}"},
		{"a: [x, -]\nb: \"[-] \\ud83d\\ude00\"\nc: '[-]'\nd: -1 -, e\n", "{str:a [str:x str:-] str:b str:[-] 😀 str:c str:[-] str:d str:-1 -, e}"},
		{"", ""},
		{"# nothing\n", ""},

		{"a\x00:\x00", "f:1: the file is binary, compressed, UTF-32, or UTF-16 without a byte-order mark: save it as UTF-8"},
		{utf16Of(binary.LittleEndian, Mark+"a: 1\nb: 2") + "\n", "f:2: the text is not valid UTF-8: save it as UTF-8"},
		{Mark + "a: 1\nb: \xfc\n", "f:2: the text is not valid UTF-8: save it as UTF-8"},
		{"a: 1\nb: \xfc\n", "f:2: the text is not valid UTF-8: save it as UTF-8"},
		{"{\"a\": 1,\n\"b\": \"\\ud83d\"}", "f:2: invalid surrogate pair in string"},
		{"{\n\"a\": 1\n\"b\": 2}", "f:3: invalid character '\"' after object value (expecting ',' or '}')"},
		{"{\"a\": 1,\n\"a\": 2}", "f:2: a is specified twice"},
		{"b:\n  a: 1\n  a: 2\n", "f:3: a is specified twice"},
		{"b: {<<: 1}", "f:1: only maps can be merged"},
		{"a: 1\nb: &x [*x]", "f:2: an alias refers to a node that contains it"},
		{"{[a]: 1}", "f:1: a key must be a string"},
	} {
		if got := read(tt.text); got != tt.want {
			t.Errorf("%q\ngot  %q\nwant %q", tt.text, got, tt.want)
		}
	}
}

// TestYAML_Lines: an error names the line that it is about.
func TestYAML_Lines(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"a: 1\nb: 2\nc: *nope\nd: 3\n", "f:3: unknown anchor 'nope' referenced"},
		{"a: 1\nb:\n    c: 1\n  d: 2\ne: 3\nf: 4\n", "f:4: did not find expected key"},
		{"a: 1\nb: 2\nc: [x, y\nd: 4\n", "f:3: did not find expected ',' or ']' up to line 4"},
		{"a: 1\n- b\n- c\n- d\n", "f:2: did not find expected key"},
		{"a:\n  - b\n  c: 1\nd: 1\n", "f:3: did not find expected '-' indicator"},
		{"a: \"x\" y\nb: 1\n", "f:1: did not find expected key"},
		{"a: 1\n\tb: 2\n", "f:2: found a tab character that violates indentation"},
		{"a: 1\nb: c: d\n", "f:2: mapping values are not allowed in this context"},
		{"a: 1\nb: \"x\nc: 2\n", "f:2: found unexpected end of stream"},
		{"a: 1\nb: \x01\nc: 1\n", "f:2: control characters are not allowed (value: 1)"},
		{"a: 1\nb: \"\\q\"\n", "f:2: found unknown escape character"},
		{"a: 1\n---\nb: [\n", "f:3: did not find expected node content"},
	} {
		if got := read(tt.text); got != tt.want {
			t.Errorf("%q\ngot  %q\nwant %q", tt.text, got, tt.want)
		}
	}
}

func FuzzDocuments(f *testing.F) {
	for _, text := range []string{`{"a":"\ud83d\/"}`, "a: &x [::1]\nb: {<<: *x}", "%YAML 1.2\n--- \"\\/\"", "\xff\xfea\x00", "{\"a\":1}[2]"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := File("f", text); err != nil && !fault.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", text, err)
		}
	})
}
