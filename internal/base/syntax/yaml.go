package syntax

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"go.yaml.in/yaml/v4"
)

// YAML reads a stream of YAML documents, with its aliases and merge keys as they stand. The text is UTF-8 without a
// byte-order mark.
func YAML(b []byte) ([]*yaml.Node, error) {
	b = joined(b)
	documents, err := decode(b)
	if err == nil {
		return documents, nil
	}
	r := repair(b)
	if documents, err = decode(r.text); err != nil {
		return nil, located(r.text, err)
	}
	for _, d := range documents {
		r.restore(d)
	}
	return documents, nil
}

// joined takes away the byte-order marks inside files that were joined.
func joined(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"+Mark), []byte("\n")) }

func decode(b []byte) ([]*yaml.Node, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(b))
	var all []*yaml.Node
	for {
		var n yaml.Node
		err := decoder.Decode(&n)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		zeros(&n)
		all = append(all, &n)
	}
}

// zeros has -0 be the integer 0, as in JSON and YAML 1.2: the library takes it for a float.
func zeros(n *yaml.Node) {
	if n.Value == "-0" && (n.ShortTag() == "!!int" || n.Tag == "!!float" && n.Style == 0) {
		n.Tag, n.Value = "!!int", "0"
	}
	for _, c := range n.Content {
		zeros(c)
	}
}

// located gives an error of the library the line that it is about.
func located(b []byte, err error) error {
	var wrong *yaml.LoadError
	if !errors.As(err, &wrong) {
		return fail(1, "%s", strings.TrimPrefix(err.Error(), "yaml: "))
	}
	if wrong.Mark.Line == 0 { // of characters that no text may have
		return Explain(LanguageYAML, b, yamlLineOf(b, wrong.Mark.Index), 0, wrong.Message)
	}
	// What is missing at the end is missing on the last line.
	last := yamlLineOf(bytes.TrimRight(b, "\r\n"), len(b))
	line, column, text := min(wrong.Mark.Line, last), wrong.Mark.Column, wrong.Message
	if began := wrong.ContextMark.Line; began > 0 && began < wrong.Mark.Line {
		// Something stays open: the end that is missing belongs near its beginning.
		switch {
		case strings.HasPrefix(text, "did not find expected ','") && began < line:
			if e := newSource(LanguageYAML, b, line, column).flaw(); e != nil {
				return e
			}
			return fail(began, "%s up to line %d", text, line)
		case strings.HasPrefix(text, "found unexpected end"), strings.HasPrefix(text, "could not find expected ':'"):
			line, column = began, wrong.ContextMark.Column
		}
	}
	return Explain(LanguageYAML, b, line, column, text)
}

// yamlLineOf is lineOf for YAML, in which a lone CR ends a line too.
func yamlLineOf(b []byte, offset int) int {
	b = b[:min(offset, len(b))]
	return lineOf(b, offset) + bytes.Count(b, []byte("\r")) - bytes.Count(b, []byte("\r\n"))
}

// repaired is a text without what people write and the library refuses: the version 1.2, emoji as JSON escapes them, and a dash alone in a
// flow list or map, which other parsers take for text: [cat, -]. A backslash of such a pair has a stand-in, and the dash has two. They are
// undone in the nodes, where it is known what was quoted: text that only looks like an escape stays as it was.
type repaired struct {
	text  []byte
	slash string
}

var (
	// version finds the version that a document names. The library reads 1.2 all the same.
	version = regexp.MustCompile(`(?m)^(%YAML[ \t]+1\.)\d+([^\n]*\n(?:%[^\n]*\n|[ \t]*(?:#[^\n]*|\r)?\n)*---)`)
	// escapes finds surrogate pairs, behind any other escapes.
	escapes = regexp.MustCompile(`\\(?:u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}|(?s:.))`)
	// dash finds one alone. What is behind it may be in front of the next one, which a second search finds.
	dash = regexp.MustCompile(`([\[{,\s])-([,\]}])`)
)

const pairSize = len(`\ud83d\ude00`)

func repair(b []byte) repaired {
	text := version.ReplaceAllString(string(b), "${1}1${2}")
	slash := unused(text)
	text = escapes.ReplaceAllStringFunc(text, func(s string) string {
		if len(s) == pairSize {
			return strings.ReplaceAll(s, `\`, slash)
		}
		return s
	})
	for range 2 {
		text = dash.ReplaceAllString(text, "${1}"+slash+slash+"${2}")
	}
	return repaired{text: []byte(text), slash: slash}
}

// unused gives the first character for private use that a text has neither as itself nor by its number.
func unused(text string) string {
	char, lower := '\ue000', strings.ToLower(text)
	for strings.ContainsRune(text, char) || strings.Contains(lower, strconv.FormatInt(int64(char), 16)) {
		char++
	}
	return string(char)
}

// restore undoes the stand-ins in a node and all below it.
func (r repaired) restore(n *yaml.Node) {
	n.Value = strings.ReplaceAll(n.Value, r.slash+r.slash, "-")
	if n.Kind == yaml.ScalarNode && n.Style&yaml.DoubleQuotedStyle != 0 {
		n.Value = r.unescape(n.Value)
	}
	n.Value = strings.ReplaceAll(n.Value, r.slash, `\`)
	for _, c := range n.Content {
		r.restore(c)
	}
}

// unescape gives the characters that escapes with stand-ins mean.
func (r repaired) unescape(s string) string {
	if !strings.Contains(s, r.slash) {
		return s
	}
	pairs := regexp.MustCompile(r.slash + "u(....)" + r.slash + "u(....)")
	return pairs.ReplaceAllStringFunc(s, func(pair string) string {
		half := pairs.FindStringSubmatch(pair)
		high, _ := strconv.ParseUint(half[1], 16, 16) // escapes took hex digits only
		low, _ := strconv.ParseUint(half[2], 16, 16)
		return string(utf16.DecodeRune(rune(high), rune(low)))
	})
}
