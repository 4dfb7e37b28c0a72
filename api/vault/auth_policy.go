package vault

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/api/vault/vaultengines"
	"supercluster/api/vault/vaultpolicy"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

const (
	policyPrefix  = "policy/"
	rootPolicy    = "root"
	defaultPolicy = "default"
	// maxPolicies limits the policies of a token, and maxName the name of a policy, a role or a login method.
	maxPolicies = 64
	maxName     = 255
)

// storedPolicy has the text of a policy as it was written, and its rules.
type storedPolicy struct {
	Text  string             `json:"text"`
	Rules []vaultpolicy.Rule `json:"rules"`
}

// standardPolicy is the policy default until it is written. Every caller may grant it.
var standardPolicy = storedPolicy{vaultpolicy.DefaultText, vaultpolicy.Default}

var rootRules, standardRules = vaultpolicy.Compile(vaultpolicy.Root, nil), vaultpolicy.Compile(standardPolicy.Rules, nil)

// loadPolicy returns nil if there is no such policy.
func loadPolicy(r *logins.Realm, name string) (*storedPolicy, error) {
	p, err := logins.Load[storedPolicy](r, policyPrefix+name)
	switch {
	case name == rootPolicy:
		return &storedPolicy{Rules: vaultpolicy.Root}, nil
	case name == defaultPolicy && p == nil && err == nil:
		return &standardPolicy, nil
	}
	return p, err
}

// rulesOf returns the rules of some policies, and the first of them that does not exist.
func rulesOf(r *logins.Realm, names []string) (rules []vaultpolicy.Rule, missing string, err error) {
	if slices.Contains(names, rootPolicy) {
		return vaultpolicy.Root, "", nil
	}
	for _, name := range names {
		p, err := loadPolicy(r, name)
		if err != nil {
			return nil, "", err
		} else if p == nil {
			missing = cmp.Or(missing, name)
			continue
		}
		rules = append(rules, p.Rules...)
	}
	return rules, missing, nil
}

func sourcesOf(r *logins.Realm, role string, rules *access.RuleSet) []access.Source {
	return []access.Source{{Tenant: r.Name.Tenant, Namespaces: []string{r.Name.Namespace}, Binding: logins.Vault, Role: role, Rules: rules}}
}

// Compile is the logins.Compiler of the Vault API. A token with a damaged policy has no permissions,
// because that policy may have denied some.
func Compile(r *logins.Realm, g *pb.StoredGrant) logins.Compiled {
	var login *vaultpolicy.Login
	rules, _, err := rulesOf(r, g.GetPolicies())
	if err != nil || len(g.GetRules()) > 0 && json.Unmarshal(g.GetRules(), &login) != nil {
		return logins.Compiled{}
	}
	return logins.Compiled{Sources: sourcesOf(r, strings.Join(g.GetPolicies(), ","), vaultpolicy.Compile(rules, login))}
}

// isRoot reports whether a caller has every capability on every path of a realm.
func isRoot(p *access.Principal, r *logins.Realm) bool {
	_, lacks := p.Lacks(rootRules, r.Name.Tenant, r.Name.Namespace)
	return !lacks
}

// grantsSetting is the field of a namespace that turns the reviews off.
const grantsSetting = "unrestricted_vault_grants"

// mayGrantAll reports whether the caller's policies and roles need no review.
func (c *authCall) mayGrantAll(r *logins.Realm) bool {
	return r.UnrestrictedGrants() || isRoot(&c.author.Principal, r)
}

// mentionSetting completes the refusal of a change that Vault would accept.
func mentionSetting(r *logins.Realm, err error) error {
	refusal, ok := fault.As(err)
	if !ok || refusal.Kind != fault.Denied {
		return err
	}
	e := fault.New(fault.Denied, "%s", refusal.Message).
		WithHint("%s; or an administrator of the tenant can allow such grants by setting %s: "+
			"`supercluster namespace set %s -t %s --unrestricted-vault-grants`", refusal.Hint, grantsSetting, r.Name.Namespace, r.Name.Tenant)
	e.Field = grantsSetting
	return e
}

// review rejects a change that grants more than the caller has.
func (c *authCall) review(r *logins.Realm, what string, granted *access.RuleSet) error {
	return logins.Review(&c.author.Principal, what, sourcesOf(r, "", granted), sourcesOf(r, defaultPolicy, standardRules))
}

// reviewPolicies is review for tokens with some policies. Whoever writes a missing policy later would
// decide what they get, so only root can name one.
func (c *authCall) reviewPolicies(r *logins.Realm, what string, names []string) error {
	if isRoot(&c.author.Principal, r) {
		return nil
	}
	rules, missing, err := rulesOf(r, names)
	if err != nil {
		return err
	}
	if missing != "" {
		return fault.Deny(c.author.Principal.Name, "%s has the policy %q, which does not exist", what, missing).
			WithHint("write the policy first")
	}
	return c.review(r, what, vaultpolicy.Bound(rules))
}

// reviewChange is review for a change of a policy, which also changes what the others allow beside it.
func (c *authCall) reviewChange(r *logins.Realm, name string, rules []vaultpolicy.Rule) error {
	if c.mayGrantAll(r) {
		return nil
	}
	old, err := loadPolicy(r, name)
	if err != nil {
		return err
	}
	if err := c.review(r, fmt.Sprintf("policy %q", name), vaultpolicy.Bound(rules)); err != nil || old == nil {
		return err
	}
	others, _, err := rulesOf(r, slices.DeleteFunc(policyNames(r), func(other string) bool { return other == name || other == rootPolicy }))
	if err != nil {
		return err
	}
	return c.review(r, fmt.Sprintf("removing a rule of policy %q, which hides those of other policies,", name), vaultpolicy.Uncovered(old.Rules, rules, others))
}

func policyNames(r *logins.Realm) []string {
	names := slices.Collect(r.Names(policyPrefix))
	return append(slices.Compact(slices.Sorted(slices.Values(append(names, defaultPolicy)))), rootPolicy)
}

// cleanPolicies returns names as a token has them: in lower case and sorted.
func cleanPolicies(field string, names []string) ([]string, error) {
	names = slices.Clone(names)
	for i := range names {
		names[i] = strings.ToLower(names[i])
		if err := checkName(field, names[i]); err != nil {
			return nil, err
		}
	}
	if slices.Contains(names, rootPolicy) {
		return []string{rootPolicy}, nil
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > maxPolicies {
		return nil, fault.Field(field, "has more than %d policies", maxPolicies)
	}
	return names, nil
}

func checkName(field, name string) error {
	if rbac.ContainsToken(name) {
		return fault.Field(field, "must not contain a token")
	}
	return valid.Line(field, name, maxName)
}

// policyAction serves sys/policies/acl and the older sys/policy, which return the text under different keys.
func (c *authCall) policyAction(given, key string) action {
	name := strings.ToLower(given)
	if given == "" {
		list := func() (response, error) {
			names := policyNames(c.realm)
			if key == "rules" {
				return response{inline: object{"keys": names, "policies": names}}, nil
			}
			return listed(names, nil)
		}
		if key == "rules" {
			return action{by: operations{capList: list, capRead: list}}
		}
		return action{by: operations{capList: list}}
	}
	return action{named: given, by: operations{
		capRead: func() (response, error) {
			p, err := loadPolicy(c.realm, name)
			if p == nil {
				return notFound, err
			}
			if key == "rules" {
				return response{inline: object{"name": name, key: p.Text}}, nil
			}
			return response{data: object{"name": name, key: p.Text}}, nil
		},
		capUpdate: func() (response, error) { return response{}, c.writePolicy(given, name) },
		capDelete: func() (response, error) { return response{}, c.deletePolicy(name) },
	}}
}

func (c *authCall) writePolicy(given, name string) (err error) {
	var p storedPolicy
	if _, err := c.readFields(fields{{"policy rules", &p.Text}, {"name", new(string)}}); err != nil {
		return err
	}
	// As in Vault, the text can be encoded as base64. `nomad setup vault` sends it that way.
	if decoded, err := base64.StdEncoding.DecodeString(p.Text); err == nil && len(decoded) > 0 {
		p.Text = string(decoded)
	}
	switch {
	case name == rootPolicy:
		return invalid("cannot update %q policy", name)
	case !utf8.ValidString(p.Text):
		return fault.Field("policy", "is base64, but does not decode to UTF-8 text")
	case p.Text == "":
		return invalid("'policy' parameter not supplied or empty")
	case given != strings.TrimSpace(given):
		return fault.Field("name", "must not start or end with a space")
	case rbac.ContainsToken(p.Text):
		return fault.Field("policy", "must not contain a token")
	case name != given:
		c.warn("policy name was converted to %s", name)
	}
	p.Rules, err = vaultpolicy.Parse(p.Text)
	if err := cmp.Or(checkName("name", name), err); err != nil {
		return err
	}
	return c.change(func(d *logins.Draft) error {
		return cmp.Or(mentionSetting(d.Realm, c.reviewChange(d.Realm, name, p.Rules)), d.Put(policyPrefix+name, p))
	})
}

func (c *authCall) deletePolicy(name string) error {
	if name == rootPolicy || name == defaultPolicy {
		return invalid("cannot delete %s policy", name)
	}
	if name != strings.TrimSpace(name) {
		return fault.Field("name", "must not start or end with a space")
	}
	return c.change(func(d *logins.Draft) error {
		d.Remove(policyPrefix + name)
		return mentionSetting(d.Realm, c.reviewChange(d.Realm, name, nil))
	})
}

// capabilitiesAction serves sys/capabilities-self, sys/capabilities and sys/capabilities-accessor.
func (c *authCall) capabilitiesAction(name string) action {
	key, known := map[string]string{"capabilities-self": "", "capabilities": "token", "capabilities-accessor": "accessor"}[name]
	if !known {
		return action{}
	}
	return action{self: key == "", reads: true, by: operations{capUpdate: func() (response, error) {
		body, err := c.body(smallBody, "paths", "path", "token", "accessor")
		if err != nil {
			return response{}, err
		}
		paths, as := append(body.list("paths"), body.list("path")...), *c.request
		if len(paths) == 0 || len(paths) > maxPaths {
			return response{}, fault.Field("paths", "must have between 1 and %d paths", maxPaths)
		}
		if key != "" {
			t := c.findToken(key, scalar(body[key]))
			if t == nil {
				return response{}, invalid("invalid %s", key)
			}
			as.caller = c.h.Logins.PrincipalOf(c.realm, t)
		}
		data := object{}
		for _, path := range paths {
			data[path] = c.capabilitiesOf(&as, path)
		}
		if len(paths) == 1 {
			data["capabilities"] = data[paths[0]]
		}
		return response{inline: data}, nil
	}}}
}

// capabilitiesOf returns what the caller of a request may do on a path, by its policies or its roles.
func (c *authCall) capabilitiesOf(as *request, path string) []string {
	as.space, _ = c.h.openVisible(as.ctx, as, (*vaultengines.Engines).Local) // after an error, it has no other mount
	names := slices.DeleteFunc(capabilitiesOn(*as, path), func(name string) bool { return name == vaultpolicy.Deny })
	if isRoot(&as.caller, c.realm) {
		if len(names) == 0 {
			names = []string{rootPolicy}
		}
		return names
	}
	path = strings.TrimPrefix(path, "/")
	candidates, allows := vaultpolicy.Capabilities, as.caller.Allows
	own, here := as.caller.Rights.Sources(), as.caller.Rights.Includes(c.realm.Name.Tenant, c.realm.Name.Namespace)
	if here && len(own) == 1 && own[0].Rules.PathRules() != nil {
		candidates, allows = vaultpolicy.Reported(own[0].Rules, path), as.caller.Limit.Allows
	}
	for _, capability := range candidates {
		asked := path
		if capability == capList {
			asked = strings.TrimSuffix(asked, "/") + "/"
		}
		if allows(as.need(capability, asked)) {
			names = append(names, capability)
		}
	}
	if len(names) == 0 {
		return []string{vaultpolicy.Deny}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
