package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/syntax"
	"supercluster/internal/base/textfile"
	"supercluster/registry/valid"
)

// maxJSON limits the result of a conversion, so that it fits in a gRPC message of the default size.
const maxJSON = 3 << 20

// ToJSON converts a value to compact JSON, or explains why it has no JSON form. The rules are in
// docs/reference/subscriptions.md. Plain text becomes a JSON string.
func ToJSON(format pb.Format, value []byte) (text string, err error) {
	if !utf8.Valid(value) {
		return "", errors.New("the value is not valid UTF-8")
	}
	defer func() {
		if p := recover(); p != nil {
			text, err = "", fmt.Errorf("the parser failed: %v", p)
		}
	}()
	var (
		tree     node
		document = textfile.Decode(value)
	)
	switch OrText(format) {
	case pb.Format_FORMAT_TEXT:
		tree.text = stringText(string(value))
	case pb.Format_FORMAT_JSON:
		var out bytes.Buffer
		if err := json.Compact(&out, document); err != nil {
			return "", err
		}
		return out.String(), nil
	case pb.Format_FORMAT_YAML:
		tree, err = parseYAMLForJSON(document)
	case pb.Format_FORMAT_TOML:
		tree, err = parseTOML(document)
	default:
		err = fmt.Errorf("the format %d is unknown", format)
	}
	if err != nil {
		return "", err
	}
	out, err := tree.appendJSON(make([]byte, 0, len(value)+16))
	if len(out) > maxJSON {
		return "", fmt.Errorf("the value takes more than %d MiB as JSON", maxJSON>>20)
	}
	return string(out), err
}

// parseYAMLForJSON returns the only document of a stream, or a list if there are several. It ignores
// empty documents, such as the one after a final "---".
func parseYAMLForJSON(b []byte) (node, error) {
	read, err := syntax.YAML(b)
	if err != nil {
		return node{}, err
	}
	p := newYAMLParser(b, jsonScalar)
	documents := node{kind: listNode}
	for _, doc := range read {
		if len(doc.Content) == 0 || doc.Content[0].ShortTag() == "!!null" && doc.Content[0].Value == "" {
			continue
		}
		n, err := p.value(doc, 0)
		if err != nil {
			return node{}, err
		}
		documents.items = append(documents.items, n)
	}
	switch len(documents.items) {
	case 0:
		return node{text: "null"}, nil
	case 1:
		return documents.items[0], nil
	}
	return documents, nil
}

// maxIntegerLength bounds the quadratic cost of parsing a long integer.
const maxIntegerLength = 4096

// jsonScalar is like yamlScalar, but keeps integers of any size exact, and returns dates, binary
// data and values with custom tags as the strings that were written.
func jsonScalar(y *yaml.Node) (string, error) {
	tag := y.ShortTag()
	// The YAML library resolves an integer beyond 64 bits as a float or a string.
	if y.Style == 0 && len(y.Value) > 16 && len(y.Value) <= maxIntegerLength && (tag == "!!float" || tag == "!!str") {
		if n, ok := new(big.Int).SetString(y.Value, 0); ok && !n.IsInt64() {
			return n.String(), nil
		}
	}
	switch tag {
	case "!!null", "!!bool", "!!int", "!!float":
		return yamlScalar(y)
	case "!!binary":
		return stringText(strings.Join(strings.Fields(y.Value), "")), nil
	}
	return stringText(y.Value), nil
}

// appendJSON appends a node as JSON, without its tags.
func (n node) appendJSON(dst []byte) (_ []byte, err error) {
	if n.kind == scalarNode {
		return appendScalar(dst, n.text)
	}
	brackets := "[]"
	var keys []string
	if n.kind == mapNode {
		brackets = "{}"
		if keys, err = jsonKeys(n.keys); err != nil {
			return nil, err
		}
	}
	dst = append(dst, brackets[0])
	for i, item := range n.items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if n.kind == mapNode {
			dst = append(append(dst, keys[i]...), ':')
		}
		if dst, err = item.appendJSON(dst); err != nil {
			return nil, err
		}
	}
	return append(dst, brackets[1]), nil
}

// jsonKeys converts the canonical keys of a map to JSON strings.
func jsonKeys(canonical []string) ([]string, error) {
	keys, seen := make([]string, len(canonical)), make(map[string]bool, len(canonical))
	for i, key := range canonical {
		if last := key[len(key)-1]; last == ']' || last == '}' {
			return nil, errors.New("a list or a map cannot be a key in JSON")
		}
		text, err := appendScalar(nil, key)
		if err != nil {
			return nil, err
		}
		if keys[i] = string(text); text[0] != '"' {
			keys[i] = `"` + keys[i] + `"`
		}
		if seen[keys[i]] {
			return nil, fmt.Errorf("two keys of a map are both %s in JSON", valid.Quote(strings.Trim(keys[i], `"`)))
		}
		seen[keys[i]] = true
	}
	return keys, nil
}

// shortEscapes replaces the escapes of the canonical form with the usual ones.
var shortEscapes = strings.NewReplacer(`\u0022`, `\"`, `\u005c`, `\\`, `\u000a`, `\n`, `\u000d`, `\r`, `\u0009`, `\t`)

// appendScalar converts a scalar from its canonical form.
func appendScalar(dst []byte, canonical string) ([]byte, error) {
	if quote := strings.IndexByte(canonical, '"'); quote >= 0 { // a string, or a time after the name of its type
		return append(dst, shortEscapes.Replace(canonical[quote:])...), nil
	}
	if canonical[0] != 'f' || canonical == "false" {
		return append(dst, canonical...), nil
	}
	f, err := strconv.ParseFloat(canonical[1:], 64)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return nil, errors.New("JSON cannot represent NaN or infinity")
	}
	text, err := json.Marshal(f)
	if !bytes.ContainsAny(text, ".e") {
		text = append(text, ".0"...) // it stays a float in languages that tell the difference
	}
	return append(dst, text...), err
}
