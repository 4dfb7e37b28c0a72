package format

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"math/big"
	"strings"

	"supercluster/internal/base/syntax"
	"supercluster/registry/valid"
)

// parseJSON parses one RFC 8259 JSON value. It rejects duplicate keys and unpaired surrogates,
// because parsers disagree about them.
func parseJSON(b []byte) (node, error) {
	check := syntax.NewJSONDecoder(b)
	_, err := check.ReadValue()
	if err != nil {
		line, column, message := syntax.JSONFailure(b, err)
		return node{}, explained(syntax.LanguageJSON, b, line, column, message)
	}
	rest := bytes.TrimLeft(b[check.InputOffset():], " \t\r\n")
	if len(rest) > 0 {
		line, column := position(b, len(b)-len(rest))
		return node{}, explained(syntax.LanguageJSON, b, line, column, "unexpected text after top-level value")
	}
	p := &jsonParser{text: b, dec: syntax.NewJSONDecoder(b)}
	return p.value(0)
}

type jsonParser struct {
	text []byte
	dec  *jsontext.Decoder
}

// fail returns an error at the end of the last token.
func (p *jsonParser) fail(format string, args ...any) error {
	line, column := position(p.text, int(p.dec.InputOffset()))
	return at(line, column, format, args...)
}

func (p *jsonParser) value(depth int) (node, error) {
	token, err := p.dec.ReadToken()
	if err != nil {
		return node{}, err
	}
	switch kind := token.Kind(); kind {
	case jsontext.KindBeginObject, jsontext.KindBeginArray:
		if depth >= maxDepth {
			return node{}, p.fail("nested more than %d levels deep", maxDepth)
		}
		if kind == jsontext.KindBeginObject {
			return p.object(depth + 1)
		}
		return p.array(depth + 1)
	case jsontext.KindString:
		return node{text: stringText(token.String())}, nil
	case jsontext.KindNumber:
		text, err := numberText(token.String())
		if err != nil {
			return node{}, p.fail("%s", err)
		}
		return node{text: text}, nil
	default: // true, false or null
		return node{text: token.String()}, nil
	}
}

func (p *jsonParser) array(depth int) (node, error) {
	n := node{kind: listNode}
	for p.dec.PeekKind() != jsontext.KindEndArray {
		item, err := p.value(depth)
		if err != nil {
			return node{}, err
		}
		n.items = append(n.items, item)
	}
	_, err := p.dec.ReadToken()
	return n, err
}

func (p *jsonParser) object(depth int) (node, error) {
	var e entries
	for p.dec.PeekKind() != jsontext.KindEndObject {
		token, err := p.dec.ReadToken()
		if err != nil {
			return node{}, err
		}
		name := token.String()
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
	_, err := p.dec.ReadToken()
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
