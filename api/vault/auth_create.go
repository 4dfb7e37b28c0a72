package vault

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const (
	// maxDepth limits the ancestors of a token.
	maxDepth = 16
	// maxHeirs limits the children of a token with roles, which needs no permission to create them.
	maxHeirs = 1000
)

// creation is a request for a token.
type creation struct {
	tokenDetails
	policies        []string
	noDefaultPolicy bool
	orphan          bool
}

// createAction serves auth/token/create and create-orphan. A caller with roles needs no permission for a
// child that inherits them, which Terraform's provider creates before anything else.
func (c *authCall) createAction(orphan bool) action {
	return action{self: !orphan && !c.hasPolicies(), by: operations{capUpdate: func() (resp response, err error) {
		want, err := c.readCreation(orphan)
		if err != nil {
			return response{}, err
		}
		method, err := loadMethod(c.realm, typeToken)
		if err != nil {
			return response{}, err
		}
		if c.inherits(want) {
			c.realm = c.h.Logins.Regional(c.realm)
		}
		err = c.change(func(d *logins.Draft) (err error) {
			resp, err = c.create(d, method, *want)
			return err
		})
		return resp, err
	}}}
}

var notInDisplayName = lazy.Regexp(`[^a-zA-Z0-9-]`)

func (c *authCall) readCreation(orphan bool) (want *creation, err error) {
	want = &creation{tokenDetails: tokenDetails{Path: c.at, Renewable: true}}
	var kind string
	if _, err := c.readFields(fields{
		{"policies", &want.policies},
		{"no_default_policy", &want.noDefaultPolicy},
		{"no_parent", &want.orphan},
		{"meta", &want.Metadata},
		{"display_name", &want.DisplayName},
		{"ttl lease", &want.TTL},
		{"explicit_max_ttl", &want.ExplicitMaxTTL},
		{"period", &want.Period},
		{"num_uses", &want.Uses},
		{"renewable", &want.Renewable},
		{"type", &kind},
		{"id", unset("tokens are always random")},
		{"entity_alias", unset("there are no entities")},
	}); err != nil {
		return nil, err
	}
	if want.policies, err = cleanPolicies("policies", want.policies); err != nil {
		return nil, err
	}
	sudo := c.can(capSudo, c.at)
	switch want.Batch = kind == "batch"; {
	case kind != "" && kind != "service" && !want.Batch:
		return nil, fault.Field("type", "must be service or batch")
	case want.Batch && (want.Period > 0 || want.Uses > 0):
		return nil, invalid("batch tokens cannot be periodic or have a limited use count")
	case want.orphan && !orphan && !sudo:
		return nil, invalid("root or sudo privileges required to create orphan token")
	case want.Period > 0 && !sudo:
		return nil, invalid("root or sudo privileges required to create periodic token")
	case rbac.ContainsToken(want.DisplayName) || len(want.DisplayName) > maxName:
		return nil, fault.Field("display_name", "must have at most %d bytes, and not contain a token", maxName)
	}
	want.orphan, want.Renewable = want.orphan || orphan, want.Renewable && !want.Batch
	if want.DisplayName != "token" { // the default of the command
		want.DisplayName = strings.TrimSuffix("token-"+notInDisplayName().ReplaceAllString(want.DisplayName, "-"), "-")
	}
	return want, nil
}

// inherits reports whether a new token gets the roles of the caller's.
func (c *authCall) inherits(want *creation) bool {
	return c.caller.Credential.Accessor != "" && !c.hasPolicies() && len(want.policies) == 0 && !want.orphan
}

// parentFor returns the caller's token, or nil if it has full access without one, as in `dev`.
func (c *authCall) parentFor(d *logins.Draft, all *rbac.Policy, want *creation) (*rbac.Token, error) {
	parent, stored := authn.LocalToken(all, &c.caller)
	switch {
	case !stored && c.caller.Identity == nil && isRoot(&c.caller, d.Realm):
		return nil, nil
	case !stored || c.caller.Credential.Granted && parent.GetGrant().GetApi() != logins.Vault:
		return nil, invalid("only a token of this region's API or of its Vault API can create tokens")
	case parent.GetGrant() == nil:
		return parent, nil
	}
	of, err := decodeDetails[tokenDetails](parent)
	depth := 0
	for t := parent; t != nil; t = all.Parent(t) {
		depth++
	}
	switch {
	case err != nil:
		return nil, err
	case of.Uses != 0:
		return nil, invalid("restricted use token cannot generate child tokens")
	case of.Batch:
		return nil, invalid("batch tokens cannot create more tokens")
	case depth > maxDepth && !want.orphan:
		return nil, invalid("a token can have at most %d ancestors", maxDepth)
	}
	want.Networks = of.Networks
	return parent, nil
}

func (c *authCall) create(d *logins.Draft, m *loginMethod, want creation) (response, error) {
	all, origin := d.Policy(), ""
	if !c.hasPolicies() { // the parent is in the region, even if the child is in the group
		if origin = c.h.Logins.Origin(d.Realm); origin != "" {
			all = c.h.Logins.Policy()
		}
	}
	parent, err := c.parentFor(d, all, &want)
	if err != nil {
		return response{}, err
	}
	spec := logins.Spec{Name: want.DisplayName, Grant: &pb.StoredGrant{}}
	if parent != nil && c.inherits(&want) {
		err = c.inherit(d, parent, &spec)
	} else {
		err = c.grantPolicies(d, parent, &want, spec.Grant)
	}
	if err != nil {
		return response{}, err
	}
	now, asked := time.Now(), want.TTL+want.Period > 0
	// As in Vault, only a root token that does not expire can create another.
	if slices.Contains(spec.Grant.GetPolicies(), rootPolicy) && want.TTL+want.Period+want.ExplicitMaxTTL == 0 && c.caller.Credential.Expires == 0 {
		want.Renewable = false
	} else {
		want.TTL, want.MaxTTL = cmp.Or(want.TTL, m.defaultTTL()), m.maxTTL()
		spec.Expires = c.expiry(&want.tokenDetails, now, now, 0)
	}
	if parent != nil && !want.orphan {
		if origin == "" {
			d.Require(parent)
		} else {
			a := demandOf(d.Realm, spec.Grant.GetPolicies()).ancestry(d.Realm, all, parent)
			a.Origin = origin
			spec.Grant.ParentRegion = a.String()
		}
		spec.Grant.Parent, spec.Grant.Rules = parent.Accessor, parent.GetGrant().GetRules()
		spec.Expires = c.within(spec.Expires, all, parent, asked)
	}
	want.CreationTTL = until(spec.Expires, now)
	spec.Grant.Details = want.encode()
	secret := core.NewToken()
	t, err := d.AddToken(secret, spec)
	if err != nil {
		return response{}, err
	}
	return response{auth: c.describeAuth(t, &want.tokenDetails, secret, now)}, nil
}

// inherit gives a child the identity of its parent, and with it the roles.
func (c *authCall) inherit(d *logins.Draft, parent *rbac.Token, spec *logins.Spec) error {
	regionWide := func(s *access.Source) bool { return s.Tenant == access.AllTenants }
	if rights := c.caller.Rights; !rights.Includes(d.Name.Tenant, "") && !slices.ContainsFunc(rights.Sources(), regionWide) {
		return fault.Deny(c.caller.Name, "it has no role in tenant %q", d.Name.Tenant)
	}
	// All heirs of a token share one limit.
	root, heirs := parent, 0
	for root.GetGrant().GetInherits() && d.Policy().Parent(root) != nil {
		root = d.Policy().Parent(root)
	}
	for pending := []*rbac.Token{root}; len(pending) > 0 && heirs < maxHeirs; pending = pending[1:] {
		for child := range d.Policy().Children(pending[0].Accessor) {
			if child.GetGrant().GetInherits() {
				pending, heirs = append(pending, child), heirs+1
			}
		}
	}
	if heirs >= maxHeirs {
		return fault.New(fault.Exhausted, "a token can have at most %d descendants with its roles", maxHeirs).WithHint("revoke some, or give them a shorter ttl")
	}
	spec.Identity, spec.Grant.Inherits = proto.CloneOf(c.caller.Identity), true
	spec.Identity.Shared = nil // the child is valid only in this region
	return nil
}

// grantPolicies chooses the policies of a new token. A child is limited to its parent in every request. Any other
// token is reviewed, even if it has a subset of the caller's policies: one that it lacks may deny something.
// Vault's own rule requires only a subset or sudo, and reserves the policy root for root.
func (c *authCall) grantPolicies(d *logins.Draft, parent *rbac.Token, want *creation, g *pb.StoredGrant) error {
	if err := c.author.Decide(c.need(capUpdate, c.at)); err != nil {
		return err
	}
	own, sudo := []string{rootPolicy}, c.can(capSudo, c.at)
	if c.hasPolicies() {
		own = parent.GetGrant().GetPolicies()
	}
	if g.Policies = want.policies; len(want.policies) == 0 {
		g.Policies = own
	} else if (sudo || !c.hasPolicies() || slices.Contains(own, defaultPolicy)) && !slices.Contains(want.policies, rootPolicy) {
		g.Policies = (&tokenSettings{Policies: want.policies}).granted()
	}
	if want.noDefaultPolicy {
		g.Policies = slices.DeleteFunc(slices.Clone(g.GetPolicies()), func(name string) bool { return name == defaultPolicy })
	}
	subset := c.hasPolicies() && !slices.ContainsFunc(g.GetPolicies(), func(name string) bool { return !slices.Contains(own, name) })
	if c.hasPolicies() && !subset && !sudo {
		return invalid("child policies must be subset of parent")
	}
	for _, name := range g.GetPolicies() {
		if p, _ := loadPolicy(d.Realm, name); p == nil {
			c.warnOnce("Policy %q does not exist", name)
		}
	}
	switch vaultAllows := subset || sudo && !slices.Contains(g.GetPolicies(), rootPolicy); {
	case subset && !want.orphan || vaultAllows && d.UnrestrictedGrants():
		return nil
	case vaultAllows:
		return mentionSetting(d.Realm, c.reviewPolicies(d.Realm, "the token", g.GetPolicies()))
	}
	return c.reviewPolicies(d.Realm, "the token", g.GetPolicies())
}
