package syntax

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"regexp"
	"strconv"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// NewJSONDecoder returns a decoder for b. It allows duplicate keys, which its callers report in their own words.
func NewJSONDecoder(b []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(b), jsontext.AllowDuplicateNames(true))
}

// quotedEscape matches the messages of jsontext that quote up to 12 bytes of a string, which may be a secret.
var quotedEscape = regexp.MustCompile(`(?s)^(invalid (?:escape sequence|surrogate pair)) .*`)

// JSONFailure returns the line and the column at which a decoder rejected b, both from 1, and the reason.
// Errors of ReadValue are more precise than those of ReadToken.
func JSONFailure(b []byte, err error) (line, column int, message string) {
	at, message := len(b), "unexpected end of JSON input"
	wrong, ok := errors.AsType[*jsontext.SyntacticError](err)
	if ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		at, message = int(wrong.ByteOffset), quotedEscape.ReplaceAllString(wrong.Err.Error(), "$1 in string")
	}
	return lineOf(b, at), 1 + utf8.RuneCount(b[bytes.LastIndexByte(b[:at], '\n')+1:at]), message
}

// readJSON reads one JSON text, or several in a row, into the nodes that the same YAML has.
func readJSON(b []byte) ([]*yaml.Node, error) {
	check, r := NewJSONDecoder(b), &jsonReader{text: b, dec: NewJSONDecoder(b), line: 1}
	var all []*yaml.Node
	for {
		_, err := check.ReadValue()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			line, column, message := JSONFailure(b, err)
			return nil, Explain(LanguageJSON, b, line, column, message)
		}
		n, err := r.value()
		if err != nil {
			return nil, err
		}
		all = append(all, &yaml.Node{Kind: yaml.DocumentNode, Line: n.Line, Content: []*yaml.Node{n}})
	}
}

// jsonReader walks a text that was checked, and counts its lines.
type jsonReader struct {
	text     []byte
	dec      *jsontext.Decoder
	at, line int
}

func (r *jsonReader) value() (*yaml.Node, error) {
	token, err := r.dec.ReadToken()
	if err != nil {
		return nil, err
	}
	end := int(r.dec.InputOffset())
	r.line += bytes.Count(r.text[r.at:end], []byte("\n"))
	r.at = end
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: r.line}
	switch token.Kind() {
	case jsontext.KindBeginArray:
		n.Kind, n.Tag = yaml.SequenceNode, "!!seq"
		return n, r.content(n, jsontext.KindEndArray)
	case jsontext.KindBeginObject:
		n.Kind, n.Tag = yaml.MappingNode, "!!map"
		return n, r.content(n, jsontext.KindEndObject)
	case jsontext.KindString:
		n.Tag, n.Style, n.Value = "!!str", yaml.DoubleQuotedStyle, token.String()
	case jsontext.KindNumber:
		n.Value = token.String()
		if n.Value == "-0" {
			n.Value = "0"
		}
		n.Tag = numberTag(n.Value)
	case jsontext.KindTrue, jsontext.KindFalse:
		n.Tag, n.Value = "!!bool", token.String()
	default:
		n.Tag, n.Value = "!!null", "null"
	}
	return n, nil
}

// content reads the rest of a list or a map into n.
func (r *jsonReader) content(n *yaml.Node, end jsontext.Kind) error {
	for r.dec.PeekKind() != end {
		item, err := r.value()
		if err != nil {
			return err
		}
		n.Content = append(n.Content, item)
	}
	_, err := r.dec.ReadToken()
	return err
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
