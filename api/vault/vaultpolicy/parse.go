// Package vaultpolicy parses Vault's ACL policies, and compiles them to permissions on the kind vault-path.
//
// Among all policies of a token, only the most specific rule for a path applies, whereas the permissions
// of package access add up. The policies of a token are therefore compiled together: to ranges of names, or,
// if a rule has the wildcard +, to patterns that each request is matched against. A rule that depends on more
// than the path and the capability is rejected.
//
// All functions are pure.
package vaultpolicy

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/hcltree"
)

// Limits of one policy.
const (
	MaxBytes = 128 << 10
	MaxRules = 2000
	maxPath  = 1024
	maxDepth = 16
)

// Deny overrides the other capabilities of all rules with the same path.
const Deny = "deny"

// Capabilities lists those that a request can require.
var Capabilities = []string{"create", "delete", "list", "patch", "read", "sudo", "update"}

// unused capabilities apply only to endpoints that are not served.
var unused = []string{"subscribe", "recover"}

// shorthands has the capabilities of the older attribute `policy`.
var shorthands = map[string][]string{
	Deny: {Deny}, "read": {"read", "list"}, "write": {"create", "read", "update", "delete", "list"},
	"sudo": {"create", "read", "update", "delete", "list", "sudo"},
}

// Rule is one path block.
type Rule struct {
	// Path has no leading slash, and for a prefix no trailing star. It can contain parameters and wildcards.
	Path         string   `json:"path"`
	Prefix       bool     `json:"prefix,omitempty"`
	Capabilities []string `json:"capabilities,omitempty"`
}

// parameter matches a parameter whose value a login determines. Its groups are the accessor of the login
// method, and the key of the metadata or "" for the name.
var parameter = regexp.MustCompile(`\{\{\s*identity\.entity\.aliases\.([\w-]+)\.(?:name|metadata\.([^{}\s]+))\s*\}\}`)

// Parse parses a policy in HCL or JSON. An error names the line.
func Parse(text string) (rules []Rule, err error) {
	if len(text) > MaxBytes {
		return nil, fault.Oversized("policy", "a policy", len(text), MaxBytes)
	}
	file, err := parseFile(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "failed to parse policy: %.200s", err.Error())
	}
	list, _ := file.Node.(*ast.ObjectList)
	if list == nil {
		return nil, fault.New(fault.Invalid, "failed to parse policy: it does not contain a root object")
	}
	p := &parser{text: text}
	for _, item := range list.Items {
		if err := p.item(item); err != nil {
			return nil, err
		}
	}
	return p.rules, nil
}

func parseFile(text string) (file *ast.File, err error) {
	defer func() {
		if recover() != nil { // the library panics on some malformed strings
			err = fault.New(fault.Invalid, "syntax error")
		}
	}()
	if strings.Contains(text, "\x00") { // the library's scanners report the end there, but its parsers continue
		return nil, fault.New(fault.Invalid, "it contains a NUL byte")
	}
	if depthOf(text) > maxDepth {
		return nil, fault.New(fault.Invalid, "blocks and lists are nested more than %d deep", maxDepth)
	}
	if file, err = hcl.ParseString(text); err == nil {
		ast.Walk(file, func(n ast.Node) (ast.Node, bool) {
			switch n := n.(type) {
			case *ast.ObjectKey:
				n.Token.Value()
			case *ast.LiteralType:
				n.Token.Value()
			}
			return n, true
		})
	}
	return file, err
}

// depthOf returns how deeply blocks and lists are nested. The library's time is quadratic in that.
func depthOf(text string) (deepest int) {
	var nesting hcltree.Nesting
	if strings.HasPrefix(strings.TrimSpace(text), "{") { // this is how the library detects JSON
		s := jsonscanner.New([]byte(text))
		s.Error = func(jsontoken.Pos, string) {} // the parser reports these
		// The library reads strings without a separator as the keys of nested blocks.
		keys := 0
		for t := s.Scan(); t.Type != jsontoken.EOF; t = s.Scan() {
			if depth := nesting.After(t.Text); t.Type == jsontoken.STRING {
				deepest, keys = max(deepest, depth+keys), keys+1
			} else {
				deepest, keys = max(deepest, depth), 0
			}
		}
		return deepest
	}
	s := scanner.New([]byte(strings.ReplaceAll(text, "\r\n", "\n")))
	s.Error = func(token.Pos, string) {}
	for t := s.Scan(); t.Type != token.EOF; t = s.Scan() {
		deepest = max(deepest, nesting.After(t.Text))
	}
	return deepest
}

type parser struct {
	text  string
	rules []Rule
	// path is the token with the path of the current rule.
	path token.Token
}

// errorAt describes a problem at a token. Tokens of JSON have no position, so the line is then that of the rule.
func (p *parser) errorAt(at token.Token, format string, args ...any) *fault.Error {
	line := at.Pos.Line
	if line == 0 {
		if p.path.Text != "" {
			at = p.path
		}
		line = 1 + strings.Count(p.text[:max(0, strings.Index(p.text, at.Text))], "\n")
	}
	where := "line " + strconv.Itoa(line)
	if p.path.Text != "" {
		where += fmt.Sprintf(", path %.200q", textOf(p.path))
	}
	return fault.New(fault.Invalid, "failed to parse policy: %s: %s", where, fmt.Sprintf(format, args...))
}

func textOf(t token.Token) string {
	text, _ := t.Value().(string)
	return text
}

func (p *parser) item(item *ast.ObjectItem) error {
	p.path = token.Token{}
	if len(item.Keys) == 0 {
		return fault.New(fault.Invalid, "failed to parse policy: a block has no name")
	}
	key := item.Keys[0].Token
	body, isBlock := item.Val.(*ast.ObjectType)
	switch name := textOf(key); {
	case name == "name" && len(item.Keys) == 1 && !isBlock:
		return nil
	case name != "path":
		return p.errorAt(key, "invalid key %.64q", name)
	case len(item.Keys) == 1 && isBlock && len(body.List.Items) == 0:
		return nil
	case len(item.Keys) == 1 || !isBlock:
		return p.errorAt(key, `expected path "PATH" { ... }`)
	case len(p.rules) >= MaxRules:
		return p.errorAt(key, "a policy can have at most %d rules", MaxRules)
	}
	if p.path = item.Keys[1].Token; len(item.Keys) > 2 { // JSON joins the keys of nested objects
		return p.unsupported(item.Keys[2].Token)
	}
	return p.rule(body)
}

func (p *parser) rule(body *ast.ObjectType) error {
	var r Rule
	path := strings.TrimPrefix(textOf(p.path), "/")
	r.Path, r.Prefix = strings.CutSuffix(path, "*")
	var seen []string
	for _, item := range body.List.Items {
		key := item.Keys[0].Token
		name := textOf(key)
		if slices.Contains(seen, name) {
			return p.errorAt(key, "%s is set twice", name)
		}
		seen = append(seen, name)
		capabilities, err := p.attribute(key, item.Val)
		if err != nil {
			return err
		}
		r.Capabilities = append(r.Capabilities, capabilities...)
	}
	switch plain := parameter.ReplaceAllLiteralString(path, "x"); {
	case len(path) > maxPath:
		return p.errorAt(p.path, "a path can have at most %d bytes", maxPath)
	case strings.HasPrefix(path, "identity/"): // nothing is served there; Vault's default policy has such rules
		return nil
	case strings.Contains(plain, "+*"):
		return p.errorAt(p.path, "invalid use of wildcards: + cannot be followed by *").WithHint("use +/* or *")
	case strings.Contains(plain, "{{") || strings.Contains(plain, "}}"):
		return p.errorAt(p.path, "this template is not supported, because there are no entities and groups").
			WithHint("use {{identity.entity.aliases.ACCESSOR.name}} or {{identity.entity.aliases.ACCESSOR.metadata.KEY}}")
	}
	slices.Sort(r.Capabilities)
	r.Capabilities = slices.Compact(r.Capabilities)
	p.rules = append(p.rules, r)
	return nil
}

func hasSegmentWildcard(path string) bool {
	return path == "+" || strings.HasPrefix(path, "+/") || strings.Contains(path, "/+")
}

// attribute returns the capabilities that an attribute of a rule grants.
func (p *parser) attribute(key token.Token, value ast.Node) (capabilities []string, err error) {
	switch textOf(key) {
	case "comment":
		return nil, nil
	case "policy":
		if literal, ok := value.(*ast.LiteralType); ok && shorthands[textOf(literal.Token)] != nil {
			return shorthands[textOf(literal.Token)], nil
		}
		return nil, p.errorAt(key, "policy must be deny, read, write or sudo")
	case "capabilities":
	default:
		return nil, p.unsupported(key)
	}
	list, ok := value.(*ast.ListType)
	if !ok {
		return nil, p.errorAt(key, "capabilities must be a list")
	}
	for _, node := range list.List {
		literal, ok := node.(*ast.LiteralType)
		if !ok {
			return nil, p.errorAt(key, "capabilities must be a list of strings")
		}
		if name := textOf(literal.Token); name == Deny || slices.Contains(Capabilities, name) {
			capabilities = append(capabilities, name)
		} else if !slices.Contains(unused, name) {
			return nil, p.errorAt(literal.Token, "invalid capability %.64q", name)
		}
	}
	return capabilities, nil
}

func (p *parser) unsupported(key token.Token) error {
	switch name := textOf(key); name {
	case "allowed_parameters", "denied_parameters", "required_parameters", "min_wrapping_ttl", "max_wrapping_ttl",
		"mfa_methods", "control_group", "subscribe_event_types":
		return p.errorAt(key, "%s is not supported, because a permission depends only on the path and the capability", name)
	default:
		return p.errorAt(key, "invalid key %.64q", name)
	}
}
