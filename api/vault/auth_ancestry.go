package vault

import (
	"encoding/json"
	"slices"

	"supercluster/api/internal/logins"
	"supercluster/api/vault/vaultpolicy"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// demand is what a token of the group requires of its parent. The parent's region may have left the group, and so lack the policies.
type demand struct {
	Rules []vaultpolicy.Rule `json:"rules,omitempty"`
	// Root is also set for a damaged policy.
	Root bool `json:"root,omitempty"`
}

func demandOf(r *logins.Realm, policies []string) demand {
	rules, _, err := rulesOf(r, policies)
	return demand{rules, err != nil || slices.Contains(policies, rootPolicy)}
}

// Demand encodes what some policies allow, for Ancestry.
func Demand(service *logins.Service, in registry.NamespaceKey, policies []string) ([]byte, error) {
	r := service.Realm(logins.Vault, in)
	if err := r.Err(); err != nil {
		return nil, err
	}
	return json.Marshal(demandOf(r, policies))
}

// Ancestry compares a result of Demand with the permissions of a token of this region. It does not set the origin.
func Ancestry(service *logins.Service, in registry.NamespaceKey, all *rbac.Policy, parent *rbac.Token, encoded []byte) rbac.Ancestry {
	var d demand
	if json.Unmarshal(encoded, &d) != nil {
		d.Root = true
	}
	return d.ancestry(service.Realm(logins.Vault, in), all, parent)
}

// ExceedsParent reports whether a token of this region has a permission that its parent lacks.
func ExceedsParent(service *logins.Service, accessor string) bool {
	r, g, parent := service.LimitOf(accessor)
	return parent != nil && !demandOf(r, g.GetPolicies()).allows(r, parent)
}

func (d demand) ancestry(r *logins.Realm, all *rbac.Policy, parent *rbac.Token) rbac.Ancestry {
	for parent.GetGrant().GetInherits() && all.Parent(parent) != nil {
		parent = all.Parent(parent)
	}
	a := rbac.Ancestry{Shared: parent.GetShared().GetAccessor()}
	switch sources, local, shared := all.SplitSources(parent); {
	case !d.isMetBy(r, sources):
		a.Cover = rbac.ExceedsParent
	case a.Shared == "":
	case d.isMetBy(r, local):
		a.Cover = rbac.CoveredInRegion
	case !d.isMetBy(r, shared):
		a.Cover = all.CoveredWithShared(parent)
	}
	return a
}

func (d demand) isMetBy(r *logins.Realm, sources []access.Source) bool {
	return d.allows(r, &access.Principal{Rights: access.NewRights(sources)})
}

// allows reports whether a token with this demand can have a certain parent without being limited by it.
func (d demand) allows(r *logins.Realm, parent *access.Principal) bool {
	return !r.Limits(parent) || isRoot(parent, r) || !d.Root &&
		logins.Review(parent, "the token", sourcesOf(r, "", vaultpolicy.Bound(d.Rules)), sourcesOf(r, defaultPolicy, standardRules)) == nil
}
