package syntax

import (
	"bytes"
	"errors"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// File is Documents for a file that holds keys and values. It also rejects flaws that leave the text
// valid YAML with another meaning: a comment in JSON, a no-break space in the place of a space.
// Its errors have hints.
func File(file string, b []byte) ([]*yaml.Node, error) {
	return plainIn(file, b, unambiguous, (*Error).Advice)
}

// Flaw returns the first flaw that File finds in a text, without quoting the text; nil if it finds
// none. It explains why another parser rejected a file that may hold secrets.
func Flaw(b []byte) *Error {
	text, err := Text(b)
	if err == nil {
		_, err = unambiguous(joined(text))
	}
	var wrong *Error
	if !errors.As(err, &wrong) {
		return nil
	}
	if quoting.MatchString(wrong.Text) {
		return &Error{Line: wrong.Line, Text: "the text is not valid YAML or JSON", Hint: wrong.Hint}
	}
	return wrong
}

// quoting matches the messages of parsers that contain a part of the text.
var quoting = regexp.MustCompile(`anchor|invalid character|\(value: `)

func unambiguous(b []byte) ([]*yaml.Node, error) {
	documents, err := anyOf(b)
	if err != nil {
		return nil, err
	}
	if meantAsJSON(b) {
		var wrong *Error
		_, err := readJSON(b)
		if err == nil {
			return documents, nil
		}
		if errors.As(err, &wrong) && misread(b, wrong) {
			return nil, wrong
		}
	}
	for _, d := range documents {
		if len(d.Content) == 1 && d.Content[0].Kind == yaml.ScalarNode && d.Content[0].Tag != "!!null" {
			if e := Explain(LanguageYAML, b, d.Content[0].Line, 0, notAMap); e.Advice() != notAMap {
				return nil, e
			}
		}
		if err := plainKeys(d); err != nil {
			return nil, err
		}
	}
	return documents, nil
}

const notAMap = "a document must be a map of keys and values"

// misread reports whether YAML takes a flaw of JSON for a part of a value. A comment with # means
// the same in both.
func misread(b []byte, wrong *Error) bool {
	if wrong.flaw == commentInJSON {
		return !yamlComment.Match(bytes.Split(b, []byte("\n"))[wrong.Line-1])
	}
	return wrong.flaw == oddCharacter
}

var (
	yamlComment = regexp.MustCompile(`^([^"/]|"([^"\\]|\\.)*")*#`)
	// oddKey finds a character before the name of a key, or where its colon and space should be.
	oddKey = regexp.MustCompile(`^-?([^\x00-\x7f])|^[\w.-]+:([^\x00-\x7f])|^[\w.-]+(\x{ff1a})`)
)

// plainKeys rejects unquoted keys that have swallowed a comment or a character that looks like syntax.
func plainKeys(n *yaml.Node) error {
	for i, c := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && c.Kind == yaml.ScalarNode && c.Style == 0 {
			if strings.HasPrefix(c.Value, "// ") || strings.HasPrefix(c.Value, "/* ") {
				return fail(c.Line, "YAML comments start with #, and JSON does not allow comments")
			}
			if m := oddKey.FindStringSubmatch(c.Value); m != nil {
				if text := OddCharacter(m[1] + m[2] + m[3]); text != "" {
					return fail(c.Line, "%s", text)
				}
			}
		}
		if err := plainKeys(c); err != nil {
			return err
		}
	}
	return nil
}
