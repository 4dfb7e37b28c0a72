package vault

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"

	"supercluster/api/vault/vaultpolicy"
	"supercluster/internal/base/fault"
)

// The capabilities of Vault's policies.
const (
	capCreate = "create"
	capDelete = "delete"
	capList   = "list"
	capPatch  = "patch"
	capRead   = "read"
	capUpdate = "update"
)

// rule is a path block as Vault understands it. Unlike package vaultpolicy, this file accepts every policy of
// Vault, and shares no logic with the server, whose decisions are compared with it.
type rule struct {
	policy       string
	capabilities []string
	// limitsParameters is set if the rule allows only some parameters. conditional is set if every request needs
	// more than the token, such as response wrapping or a second factor.
	limitsParameters, conditional bool

	// path has no trailing star. segments is set if one of them is the wildcard +.
	path     string
	glob     bool
	segments []string
}

var olderCapabilities = map[string][]string{
	vaultpolicy.Deny: {vaultpolicy.Deny}, "read": {capRead, capList}, "write": {capCreate, capRead, capUpdate, capDelete, capList},
	"sudo": {capCreate, capRead, capUpdate, capDelete, capList, "sudo"},
}

// parseRules returns the rules of a policy. Their paths can have templates.
func parseRules(name, text string) (rules []rule, err error) {
	invalid := fault.New(fault.Invalid, "cannot parse the policy %q", name)
	defer func() {
		if recover() != nil { // the library panics on some malformed strings
			rules, err = nil, invalid
		}
	}()
	file, err := hcl.ParseString(text)
	if err != nil {
		return nil, invalid
	}
	for _, item := range file.Node.(*ast.ObjectList).Filter("path").Items {
		var block struct {
			Policy       string
			Capabilities []string
			Allowed      map[string][]any `hcl:"allowed_parameters"`
			Denied       map[string][]any `hcl:"denied_parameters"`
			Required     []string         `hcl:"required_parameters"`
			MinWrapping  any              `hcl:"min_wrapping_ttl"`
			MaxWrapping  any              `hcl:"max_wrapping_ttl"`
			Factors      []string         `hcl:"mfa_methods"`
			ControlGroup any              `hcl:"control_group"`
		}
		if hcl.DecodeObject(&block, item.Val) != nil || len(item.Keys) > 1 {
			return nil, invalid
		}
		if len(item.Keys) == 0 {
			continue
		}
		_, allowsAny := block.Allowed["*"]
		r := rule{
			policy: name, capabilities: slices.Concat(block.Capabilities, olderCapabilities[block.Policy]),
			limitsParameters: len(block.Denied)+len(block.Required) > 0 || len(block.Allowed) > 1 || len(block.Allowed) == 1 && !allowsAny,
			conditional:      block.MinWrapping != nil || block.MaxWrapping != nil || len(block.Factors) > 0 || block.ControlGroup != nil,
		}
		rules = append(rules, r.at(item.Keys[0].Token.Value().(string)))
	}
	return rules, nil
}

// at returns the rule with a path as a policy writes it.
func (r rule) at(pattern string) rule {
	r.path, r.glob = strings.CutSuffix(strings.TrimPrefix(pattern, "/"), "*")
	if r.segments = strings.Split(r.path, "/"); !slices.Contains(r.segments, "+") {
		r.segments = nil
	}
	return r
}

func (r *rule) denies() bool { return slices.Contains(r.capabilities, vaultpolicy.Deny) }

func (r *rule) isTemplate() bool { return strings.Contains(r.path, "{{") }

func (r *rule) limits(capability string) bool {
	return r.conditional || r.limitsParameters && capability != capList && capability != capDelete
}

// literal returns the text before the first wildcard.
func (r *rule) literal() string {
	if r.segments != nil {
		return r.path[:strings.Index(r.path, "+")]
	}
	return r.path
}

// matches is for a rule with a wildcard.
func (r *rule) matches(path string) bool {
	if !strings.HasPrefix(path, r.literal()) || r.segments == nil {
		return r.glob && strings.HasPrefix(path, r.path)
	}
	parts := strings.Split(path, "/")
	if len(parts) < len(r.segments) || !r.glob && len(parts) > len(r.segments) {
		return false
	}
	for i, segment := range r.segments {
		if segment != "+" && segment != parts[i] && (!r.glob || i < len(r.segments)-1 || !strings.HasPrefix(parts[i], segment)) {
			return false
		}
	}
	return true
}

// priority orders rules with wildcards as Vault's documentation of policies does. The greater one wins.
func priority(a, b *rule) int {
	rank := func(r *rule) []int {
		bounded, wildcards := 1, 0
		if r.glob {
			bounded = 0
		}
		for _, segment := range r.segments {
			if segment == "+" {
				wildcards++
			}
		}
		return []int{len(r.literal()), bounded, -wildcards, len(r.path)}
	}
	return cmp.Or(slices.Compare(rank(a), rank(b)), cmp.Compare(a.path, b.path))
}

var template = regexp.MustCompile(`\{\{\s*(.*?)\s*\}\}`)

// acl has the rules of all policies of a token, without templates.
type acl []rule

// newACL fills in the templates of rules. A rule with a parameter that has no value does not apply.
func newACL(rules []rule, values map[string]string) (a acl) {
	for _, r := range rules {
		complete := true
		if r.isTemplate() {
			path := template.ReplaceAllStringFunc(r.path, func(text string) string {
				value, ok := values[template.FindStringSubmatch(text)[1]]
				complete = complete && ok
				return value
			})
			if r.glob {
				path += "*"
			}
			r = r.at(path)
		}
		if complete {
			a = append(a, r)
		}
	}
	return a
}

// deciding returns the rules that decide a request. They all have the same path. Only that of a list ends with a slash.
func (a acl) deciding(path string) (best []*rule) {
	folder := strings.TrimSuffix(path, "/")
	for _, exact := range []string{path, folder} {
		for i := range a {
			if r := &a[i]; !r.glob && r.segments == nil && r.path == exact {
				best = append(best, r)
			}
		}
		if best != nil {
			return best
		}
	}
	for _, candidate := range slices.Compact([]string{folder, path}) {
		for i := range a {
			switch r := &a[i]; {
			case !r.matches(candidate):
			case best == nil || priority(r, best[0]) > 0:
				best = []*rule{r}
			case priority(r, best[0]) == 0:
				best = append(best, r)
			}
		}
		if best != nil {
			break
		}
	}
	return best
}

// verdict is Vault's decision on a request.
type verdict struct {
	// limited is set if only some of the allowed requests succeed.
	allowed, limited bool
	// policies have the rules that are responsible.
	policies []string
}

func (a acl) decide(capability, path string) verdict {
	var all, denying, granting, limiting []string
	for _, r := range a.deciding(path) {
		all = append(all, r.policy)
		if r.denies() {
			denying = append(denying, r.policy)
		}
		if slices.Contains(r.capabilities, capability) {
			granting = append(granting, r.policy)
		}
		if r.limits(capability) {
			limiting = append(limiting, r.policy)
		}
	}
	switch {
	case denying != nil:
		return verdict{policies: denying}
	case granting == nil:
		return verdict{policies: all}
	case limiting != nil:
		return verdict{allowed: true, limited: true, policies: limiting}
	}
	return verdict{allowed: true, policies: granting}
}
