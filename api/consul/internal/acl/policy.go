package acl

import (
	"slices"
	"strings"
	"sync"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/lazy"
)

// The IDs of the built-in policies.
const (
	managementPolicy = "00000000-0000-0000-0000-000000000001"
	readOnlyPolicy   = "00000000-0000-0000-0000-000000000002"
)

var (
	policyName = lazy.Regexp(`^[\w-]+(/[\w-]+)?$`)
	roleName   = lazy.Regexp(`^[\w-]{1,256}$`)
)

const maxPolicyName = 128

type policy struct {
	named
	Rules       string
	Datacenters []string `json:",omitempty"`
}

var builtinPolicies = sync.OnceValue(func() []*policy {
	all := []*policy{
		{named: named{ID: managementPolicy, Name: "global-management", Description: "All permissions of the Consul API"}, Rules: consulacl.Everything("write")},
		{named: named{ID: readOnlyPolicy, Name: "builtin/global-read-only", Description: "All reads of the Consul API"}, Rules: consulacl.Everything("read")},
	}
	for _, p := range all {
		p.Hash, p.Indexes = hashOf(p), wire.Indexes{CreateIndex: 1, ModifyIndex: 1}
	}
	return all
})

// builtinPolicy returns nil for any other ID. The result must not be changed.
func builtinPolicy(id string) *policy {
	if i := slices.IndexFunc(builtinPolicies(), func(p *policy) bool { return p.ID == id }); i >= 0 {
		return builtinPolicies()[i]
	}
	return nil
}

func (a *api) preparePolicy(r *endpoint.Request, realm *logins.Realm, p, _ *policy) error {
	if !policyName().MatchString(p.Name) || len(p.Name) > maxPolicyName || strings.HasPrefix(p.Name, "builtin/") {
		return invalid("Invalid Policy: the Name must have up to %d letters, digits, - and _, with at most one /, and cannot start with builtin/", maxPolicyName)
	}
	parsed, err := consulacl.Parse(p.Rules)
	if err != nil {
		return explain("Failed to parse ACL rules", err)
	}
	if len(parsed.Narrowed) > 0 && !importing(r) {
		return invalid("Failed to parse ACL rules: %s", parsed.Narrowed[0])
	}
	// Together with other policies, each rule applies to at most the names that it has in this one.
	return review(r, "the policy", consulacl.Compile(settingsOf(realm).apply(parsed.Rules)))
}

func (a *api) showPolicy(_ *endpoint.Request, _ *logins.Realm, p *policy, listed bool) any {
	if listed {
		return struct {
			named
			Datacenters []string
		}{p.named, p.Datacenters}
	}
	return p
}

type role struct {
	named
	links
}

func (a *api) prepareRole(r *endpoint.Request, realm *logins.Realm, next, _ *role) error {
	if !roleName().MatchString(next.Name) {
		return invalid("Invalid Role: the Name must have 1 to 256 letters, digits, - and _")
	}
	if len(next.Roles) > 0 {
		return invalid("Invalid Role: a role cannot have roles")
	}
	if err := next.resolve(realm); err != nil {
		return err
	}
	return a.reviewGrant(r, realm, "the role", next.grant())
}

func (a *api) showRole(r *endpoint.Request, realm *logins.Realm, shown *role, listed bool) any {
	if id := r.Query.Get("policy"); listed && id != "" && !hasLink(shown.Policies, id) {
		return nil
	}
	shown.name(realm)
	return shown
}
