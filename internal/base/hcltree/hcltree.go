// Package hcltree parses HCL 1 into the tree that package syntax builds for JSON, with the line of each value.
//
// Its errors never repeat the text, which may contain a secret. Parse is safe for concurrent use.
package hcltree

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/syntax"
)

// maxDepth limits the recursion of the parser.
const maxDepth = 64

// quoted matches the parts of a parser's message that repeat the text, which may be a token.
var quoted = regexp.MustCompile(`(?s)(Unknown token|got):? .*|^key '.*' `)

// Parse returns HCL as the tree that the JSON parser builds. A repeated block is a repeated key.
// Errors are of type *syntax.Error.
func Parse(text []byte) ([]*yaml.Node, error) {
	if err := checkTokens(text); err != nil {
		return nil, err
	}
	file, err := parser.ParseDontErrorOnDuplicateKeys(text)
	if err != nil {
		lines := strings.Split(strings.TrimRight(string(text), "\r\n"), "\n")
		e := &syntax.Error{Line: len(lines), Text: err.Error()}
		if at, ok := errors.AsType[*parser.PosError](err); ok {
			e.Line, e.Text = min(max(at.Pos.Line, 1), len(lines)), at.Err.Error()
		}
		e.Text = "invalid HCL: " + quoted.ReplaceAllStringFunc(e.Text, func(part string) string {
			return map[byte]string{'U': "expected a value; put text in double quotes", 'g': "but found something else", 'k': "a key: "}[part[0]]
		})
		e.Hint = syntax.OddCharacter(lines[e.Line-1])
		return nil, e
	}
	root, err := fromHCL(file.Node, 1)
	if err != nil {
		return nil, err
	}
	return []*yaml.Node{root}, nil
}

// Nesting counts the open blocks and lists of one text. It keeps them apart, because the parser skips a stray brace.
type Nesting struct{ blocks, lists int }

// After takes the text of the next token of HCL or JSON, and returns the depth that follows it.
func (n *Nesting) After(symbol string) int {
	switch symbol {
	case "{":
		n.blocks++
	case "[":
		n.lists++
	case "}":
		n.blocks = max(n.blocks-1, 0)
	case "]":
		n.lists = max(n.lists-1, 0)
	}
	return n.blocks + n.lists
}

// checkTokens rejects deep nesting, and an assignment at the end of the file, which the parser drops.
func checkTokens(text []byte) error {
	if before, _, found := strings.Cut(string(text), "\x00"); found { // the scanner reports the end there, but the parser continues
		return &syntax.Error{Line: 1 + strings.Count(before, "\n"), Text: "invalid HCL: the text contains a NUL byte"}
	}
	s := scanner.New([]byte(strings.ReplaceAll(string(text), "\r\n", "\n")))
	s.Error = func(token.Pos, string) {} // the parser reports these
	var last token.Token
	var nesting Nesting
	for t := s.Scan(); t.Type != token.EOF; t = s.Scan() {
		if t.Type == token.COMMENT {
			continue
		}
		if nesting.After(t.Text) > maxDepth {
			return &syntax.Error{Line: t.Pos.Line, Text: fmt.Sprintf("blocks and lists are nested more than %d deep", maxDepth)}
		}
		last = t
	}
	if last.Type == token.ASSIGN {
		return &syntax.Error{Line: last.Pos.Line, Text: "invalid HCL: a value is missing after ="}
	}
	return nil
}

func fromHCL(node ast.Node, line int) (*yaml.Node, error) {
	switch n := node.(type) {
	case *ast.ObjectType:
		return fromHCL(n.List, n.Lbrace.Line)
	case *ast.ObjectList:
		mapping := &yaml.Node{Kind: yaml.MappingNode, Line: line}
		for _, item := range n.Items {
			pair, err := fromItem(item)
			if err != nil {
				return nil, err
			}
			mapping.Content = append(mapping.Content, pair...)
		}
		return mapping, nil
	case *ast.ListType:
		list := &yaml.Node{Kind: yaml.SequenceNode, Line: n.Lbrack.Line}
		for _, element := range n.List {
			converted, err := fromHCL(element, list.Line)
			if err != nil {
				return nil, err
			}
			list.Content = append(list.Content, converted)
		}
		return list, nil
	case *ast.LiteralType:
		return fromToken(n.Token)
	}
	return nil, &syntax.Error{Line: line, Text: "invalid HCL: a value is missing"}
}

// fromItem returns the key and the value of an item. The labels of a block become nested keys.
func fromItem(item *ast.ObjectItem) (pair []*yaml.Node, err error) {
	value, err := fromHCL(item.Val, item.Pos().Line)
	if err != nil {
		return nil, err
	}
	for _, k := range slices.Backward(item.Keys) {
		key, err := fromToken(k.Token)
		if err != nil {
			return nil, err
		}
		pair = []*yaml.Node{key, value}
		value = &yaml.Node{Kind: yaml.MappingNode, Line: key.Line, Content: pair}
	}
	return pair, nil
}

func fromToken(t token.Token) (n *yaml.Node, err error) {
	n = &yaml.Node{Kind: yaml.ScalarNode, Line: t.Pos.Line, Value: t.Text}
	if n.Tag = map[token.Type]string{token.NUMBER: "!!int", token.FLOAT: "!!float", token.BOOL: "!!bool"}[t.Type]; n.Tag != "" {
		return n, nil
	}
	defer func() {
		if recover() != nil { // Value has no other way to report an error
			n, err = nil, &syntax.Error{Line: t.Pos.Line, Text: "invalid HCL: a string has an invalid escape sequence"}
		}
	}()
	n.Tag, n.Value = "!!str", fmt.Sprint(t.Value())
	return n, nil
}
