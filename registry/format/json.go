package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"supercluster/internal/base/syntax"
	"supercluster/registry/valid"
)

// parseJSON parses one RFC 8259 JSON value. It rejects duplicate keys and unpaired surrogates,
// because parsers disagree about them.
func parseJSON(b []byte) (node, error) {
	var raw json.RawMessage
	if err := json.Unmarshal(b, &raw); err != nil {
		var wrong *json.SyntaxError
		if errors.As(err, &wrong) {
			line, column := position(b, syntax.JSONOffset(b, wrong))
			return node{}, explained(syntax.LanguageJSON, b, line, column, wrong.Error())
		}
		return node{}, err
	}
	if offset, ok := syntax.LoneSurrogate(b); ok {
		line, column := position(b, offset)
		return node{}, at(line, column, "unpaired surrogate")
	}
	p := &jsonParser{text: b, dec: json.NewDecoder(bytes.NewReader(b))}
	p.dec.UseNumber()
	return p.value(0)
}

type jsonParser struct {
	text []byte
	dec  *json.Decoder
}

// fail returns an error at the end of the last token.
func (p *jsonParser) fail(format string, args ...any) error {
	line, column := position(p.text, int(p.dec.InputOffset()))
	return at(line, column, format, args...)
}

func (p *jsonParser) value(depth int) (node, error) {
	token, err := p.dec.Token()
	if err != nil {
		return node{}, err
	}
	switch t := token.(type) {
	case json.Delim:
		if depth >= maxDepth {
			return node{}, p.fail("nested more than %d levels deep", maxDepth)
		}
		if t == '{' {
			return p.object(depth + 1)
		}
		return p.array(depth + 1)
	case string:
		return node{text: stringText(t)}, nil
	case json.Number:
		text, err := numberText(t.String())
		if err != nil {
			return node{}, p.fail("%s", err)
		}
		return node{text: text}, nil
	case bool:
		return node{text: strconv.FormatBool(t)}, nil
	default:
		return node{text: "null"}, nil
	}
}

func (p *jsonParser) array(depth int) (node, error) {
	n := node{kind: listNode}
	for p.dec.More() {
		item, err := p.value(depth)
		if err != nil {
			return node{}, err
		}
		n.items = append(n.items, item)
	}
	_, err := p.dec.Token()
	return n, err
}

func (p *jsonParser) object(depth int) (node, error) {
	var e entries
	for p.dec.More() {
		token, err := p.dec.Token()
		if err != nil {
			return node{}, err
		}
		name, ok := token.(string)
		if !ok {
			return node{}, p.fail("an object key must be a string")
		}
		key := stringText(name)
		if _, twice := e.seen[key]; twice {
			return node{}, p.fail("duplicate key %s", valid.Quote(name))
		}
		value, err := p.value(depth)
		if err != nil {
			return node{}, err
		}
		e.add(key, value)
	}
	_, err := p.dec.Token()
	return e.node(""), err
}

// maxExponent limits the exponents of JSON numbers. No client could represent a larger one.
const maxExponent = 1 << 20

// numberText returns the canonical form of a JSON number. It is exact for any number of digits.
func numberText(s string) (string, error) {
	sign := ""
	if rest, ok := strings.CutPrefix(s, "-"); ok {
		sign, s = "-", rest
	}
	exponent := new(big.Int)
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		if len(s)-i > 20 {
			return "", fmt.Errorf("the exponent of a number exceeds %d", maxExponent)
		}
		exponent.SetString(strings.TrimPrefix(s[i+1:], "+"), 10)
		s = s[:i]
	}
	whole, fraction, _ := strings.Cut(s, ".")
	exponent.Sub(exponent, big.NewInt(int64(len(fraction))))
	digits := strings.TrimLeft(whole+fraction, "0")
	if digits == "" {
		return "0e0", nil
	}
	mantissa := strings.TrimRight(digits, "0")
	exponent.Add(exponent, big.NewInt(int64(len(digits)-len(mantissa))))
	if exponent.CmpAbs(big.NewInt(maxExponent)) > 0 {
		return "", fmt.Errorf("the exponent of a number exceeds %d", maxExponent)
	}
	return sign + mantissa + "e" + exponent.String(), nil
}
