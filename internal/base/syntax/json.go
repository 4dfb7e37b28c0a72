package syntax

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// readJSON reads one JSON text, or several in a row, into the nodes that the same YAML has.
func readJSON(b []byte) ([]*yaml.Node, error) {
	// Decoding checks syntax and depth; reading tokens does neither.
	check := json.NewDecoder(bytes.NewReader(b))
	for {
		var raw json.RawMessage
		err := check.Decode(&raw)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, jsonError(b, err)
		}
	}
	if at, ok := LoneSurrogate(b); ok {
		return nil, fail(lineOf(b, at), "unpaired UTF-16 surrogate")
	}
	r := &jsonReader{text: b, dec: json.NewDecoder(bytes.NewReader(b)), line: 1}
	r.dec.UseNumber()
	var all []*yaml.Node
	for r.dec.More() {
		n, err := r.value()
		if err != nil {
			return nil, jsonError(b, err)
		}
		all = append(all, &yaml.Node{Kind: yaml.DocumentNode, Line: n.Line, Content: []*yaml.Node{n}})
	}
	return all, nil
}

func jsonError(b []byte, err error) error {
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) {
		at := JSONOffset(b, syntax)
		column := 1 + utf8.RuneCount(b[bytes.LastIndexByte(b[:at], '\n')+1:at])
		return Explain(LanguageJSON, b, lineOf(b, at), column, syntax.Error())
	}
	return Explain(LanguageJSON, b, lineOf(b, len(b)), len(b)+1, err.Error())
}

// badEscape starts the message of encoding/json for an invalid escape sequence. The rest quotes up to 12 bytes of the text.
const badEscape = "invalid escape sequence"

// JSONOffset returns the offset of the character at which encoding/json rejected b. The error has the end of what it rejected.
func JSONOffset(b []byte, err *json.SyntaxError) int {
	read := b[:min(max(int(err.Offset), 0), len(b))]
	if strings.HasPrefix(err.Error(), badEscape) {
		return bytes.LastIndexByte(read, '\\') + 1
	}
	_, size := utf8.DecodeLastRune(read)
	return len(read) - size
}

// jsonReader walks a text that was checked, and counts its lines.
type jsonReader struct {
	text     []byte
	dec      *json.Decoder
	at, line int
}

func (r *jsonReader) value() (*yaml.Node, error) {
	token, err := r.dec.Token()
	if err != nil {
		return nil, err
	}
	end := int(r.dec.InputOffset())
	r.line += bytes.Count(r.text[r.at:end], []byte("\n"))
	r.at = end
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: r.line}
	switch t := token.(type) {
	case json.Delim:
		n.Kind, n.Tag = yaml.SequenceNode, "!!seq"
		if t == '{' {
			n.Kind, n.Tag = yaml.MappingNode, "!!map"
		}
		for r.dec.More() {
			item, err := r.value()
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, item)
		}
		_, err := r.dec.Token()
		return n, err
	case string:
		n.Tag, n.Style, n.Value = "!!str", yaml.DoubleQuotedStyle, t
		return n, nil
	case json.Number:
		if t == "-0" {
			t = "0"
		}
		n.Tag, n.Value = numberTag(t.String()), t.String()
	case bool:
		n.Tag, n.Value = "!!bool", strconv.FormatBool(t)
	default:
		n.Tag, n.Value = "!!null", "null"
	}
	return n, nil
}

// numberTag is the tag that YAML resolves for a number of JSON: what no 64 bits hold is a float.
func numberTag(text string) string {
	_, signed := strconv.ParseInt(text, 10, 64)
	_, unsigned := strconv.ParseUint(text, 10, 64)
	if signed != nil && unsigned != nil {
		return "!!float"
	}
	return "!!int"
}

// LoneSurrogate finds a \u escape that is half of a pair. The text is valid JSON, so a backslash stands only in
// strings and always has something behind it.
func LoneSurrogate(b []byte) (int, bool) {
	for i := 0; i < len(b); i++ {
		if b[i] != '\\' {
			continue
		}
		if b[i+1] != 'u' {
			i++
			continue
		}
		switch high := escaped(b[i:]); {
		case high >= 0xDC00 && high < 0xE000:
			return i, true
		case high >= 0xD800 && high < 0xDC00:
			if low := escaped(b[i+6:]); low < 0xDC00 || low >= 0xE000 {
				return i, true
			}
			i += 11
		default:
			i += 5
		}
	}
	return 0, false
}

// escaped reads the number of a \uXXXX that b begins with; 0 if it does not.
func escaped(b []byte) uint64 {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	if err != nil {
		return 0
	}
	return n
}
