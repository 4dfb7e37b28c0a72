// Package consulacl reads Consul's ACL policies, and translates the rules of a token into permissions.
//
// In Consul, only the most specific rule of all of a token's policies applies to a name. Permissions add up, so
// Compile evaluates the rules together and returns the ranges of names that remain.
//
// Invariant: the permissions never cover a resource to which the rules deny access. Names that the registry maps
// to one resource get the least access of their rules.
//
// The functions keep no state and are safe for concurrent use.
package consulacl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/hcltree"
	"supercluster/internal/base/syntax"
)

// MaxRules limits the text of a policy, in bytes.
const MaxRules = 128 << 10

// Level is the access that a rule gives.
type Level uint8

// The levels. Of two rules with the same pattern, the one with the higher level applies.
const (
	Unset Level = iota
	// Get is Read without listing. Only WithKeyListPolicy produces it.
	Get
	Read
	Write
	Deny
)

// The resources that rules have names for.
const (
	agent   = "agent"
	event   = "event"
	key     = "key"
	node    = "node"
	query   = "query"
	service = "service"
	session = "session"
)

// Rule is one rule of a policy. A resource without names, such as acl, has the empty prefix.
type Rule struct {
	Resource, Name string
	Prefix         bool
	Level          Level
	// Intentions is only set for a service.
	Intentions Level
	// Lists is set for a key whose policy is "list". Its level is Read.
	Lists bool
}

// Policy is a parsed policy.
type Policy struct {
	Rules []Rule
	// Narrowed describes, with their lines, the parts that have no effect here. None of them restricts access.
	Narrowed []string
	// Ignored describes the attributes of rules that have no effect in Consul either.
	Ignored []string
}

// Parse reads a policy in HCL or JSON. An error names the line.
func Parse(text string) (*Policy, error) {
	if len(text) > MaxRules {
		return nil, fault.New(fault.TooLarge, "the rules have more than %s", fault.Size(MaxRules))
	}
	var roots []*yaml.Node
	var err error
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		roots, err = syntax.JSON("rules", []byte(text))
	} else {
		roots, err = hcltree.Parse([]byte(text))
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, problem(&yaml.Node{Line: e.Line}, "%s", e.Advice())
	} else if err != nil {
		return nil, fault.New(fault.Invalid, "%v", err)
	}
	p := &Policy{}
	for _, root := range roots {
		if root.Kind == yaml.DocumentNode && len(root.Content) == 1 {
			root = root.Content[0]
		}
		if err := pairs(root, p.resource); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func problem(n *yaml.Node, format string, args ...any) error {
	return fault.New(fault.Invalid, "line %d: %s", n.Line, fmt.Sprintf(format, args...))
}

func (p *Policy) narrow(n *yaml.Node, format string, args ...any) {
	p.Narrowed = append(p.Narrowed, fmt.Sprintf("line %d: %s", n.Line, fmt.Sprintf(format, args...)))
}

// objects returns the elements of a list, in which converters from HCL to JSON put blocks, or else the value.
func objects(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// pairs visits the keys of an object, or of a list of objects.
func pairs(n *yaml.Node, visit func(key, value *yaml.Node) error) error {
	for _, object := range objects(n) {
		if object.Kind != yaml.MappingNode {
			return problem(object, "expected a block")
		}
		for pair := range slices.Chunk(object.Content, 2) {
			if err := visit(pair[0], pair[1]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Policy) resource(k, value *yaml.Node) error {
	word := strings.ToLower(k.Value)
	resource, prefix := strings.CutSuffix(word, "_prefix")
	switch {
	case slices.Contains([]string{agent, event, key, node, query, service, session}, resource):
		return pairs(value, func(name, blocks *yaml.Node) error {
			for _, block := range objects(blocks) {
				if err := p.rule(Rule{Resource: resource, Name: name.Value, Prefix: prefix}, name, block); err != nil {
					return err
				}
			}
			return nil
		})
	case slices.Contains([]string{"acl", "operator", "keyring", "mesh", "peering"}, word):
		if value.Kind == yaml.ScalarNode && value.Value == "" {
			return nil
		}
		level, err := parseLevel(value, word)
		p.Rules = append(p.Rules, Rule{Resource: word, Prefix: true, Level: level})
		return err
	case resource == "namespace", resource == "partition":
		return problem(k, "%s is not supported: a policy applies to the namespace that it is in", word)
	}
	p.narrow(k, "%.64q is not a resource", k.Value)
	return nil
}

func (p *Policy) rule(r Rule, name, block *yaml.Node) error {
	if err := pairs(block, func(k, value *yaml.Node) (err error) {
		switch field := strings.ToLower(k.Value); {
		case field == "policy" && r.Level == Unset:
			r.Level, err = parseLevel(value, r.Resource)
			r.Lists = strings.EqualFold(value.Value, "list")
		case field == "intentions" && r.Resource == service && r.Intentions == Unset:
			if value.Kind != yaml.ScalarNode || value.Value != "" {
				r.Intentions, err = parseLevel(value, field)
			}
		case field != "policy" && field != "sentinel" && (field != "intentions" || r.Resource != service):
			p.Ignored = append(p.Ignored, fmt.Sprintf("line %d: Consul too ignores %.64q in a rule for a %s", k.Line, k.Value, r.Resource))
		default:
			err = problem(k, "%.64q is repeated or not supported in a rule for a %s", k.Value, r.Resource)
		}
		return err
	}); err != nil {
		return err
	}
	if r.Level == Unset {
		return problem(name, "the rule for the %s %.64q has no policy", r.Resource, r.Name)
	}
	if _, ok := r.pattern(); !ok {
		return problem(name, "the prefix %.64q cannot be matched, because such names of a %s are stored with a hash; list the names", r.Name, r.Resource)
	}
	p.Rules = append(p.Rules, r)
	return nil
}

func parseLevel(n *yaml.Node, resource string) (Level, error) {
	switch word := strings.ToLower(n.Value); {
	case n.Kind != yaml.ScalarNode:
	case word == "read", word == "list" && resource == key: // reading includes listing, as it does by default in Consul
		return Read, nil
	case word == "write":
		return Write, nil
	case word == "deny":
		return Deny, nil
	}
	return Unset, problem(n, `the policy for %s must be "read", "write" or "deny"`, resource)
}

// WithKeyListPolicy returns rules as Consul applies them with enable_key_list_policy, where "read" does not list keys.
func WithKeyListPolicy(rules []Rule) []Rule {
	rules = slices.Clone(rules)
	for i, r := range rules {
		if r.Resource == key && r.Level == Read && !r.Lists {
			rules[i].Level = Get
		}
	}
	return rules
}
