package acl

import (
	"context"
	"net/http"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/internal/logins"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

const settingsObject = "settings"

// settings are the restrictions of a Consul datacenter that an import keeps for all tokens of a namespace.
type settings struct {
	// EnableKeyListPolicy makes "list" necessary to list keys.
	EnableKeyListPolicy bool
	// EnforceLocalTokens denies a local token everything in other regions.
	EnforceLocalTokens bool
}

// settingsOf returns all restrictions if the stored ones cannot be read.
func settingsOf(realm *logins.Realm) settings {
	s, err := logins.Load[settings](realm, settingsObject)
	if s == nil {
		return settings{err != nil, err != nil}
	}
	return *s
}

func (s settings) apply(rules []consulacl.Rule) []consulacl.Rule {
	if s.EnableKeyListPolicy {
		return consulacl.WithKeyListPolicy(rules)
	}
	return rules
}

// HasKeyListPolicy reports whether the tokens of a namespace need "list" to list keys.
func HasKeyListPolicy(service *logins.Service, in registry.NamespaceKey) bool {
	return settingsOf(service.Realm(logins.Consul, in)).EnableKeyListPolicy
}

// staysLocal reports whether a token is valid only in its own region.
func staysLocal(realm *logins.Realm, t *rbac.Token) bool {
	if !settingsOf(realm).EnforceLocalTokens {
		return false
	}
	described, err := describe(t)
	return err != nil || described.Local
}

func (a *api) settingsEndpoints() []endpoint.Endpoint {
	read := a.reader("", "ACLSettingsRead", func(_ *endpoint.Request, realm *logins.Realm) (any, error) { return settingsOf(realm), nil })
	write := writer(http.MethodPut, "", "ACLSettingsUpdate", a.putSettings)
	read.Path, write.Path = "/v1/internal/acl/settings", "/v1/internal/acl/settings"
	return []endpoint.Endpoint{read, write}
}

// putSettings keeps the settings that the body omits.
func (a *api) putSettings(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if err := requireManagement(r, "changing the settings"); err != nil {
		return endpoint.Response{}, err
	}
	realm, err := a.change(ctx, r, func(d *logins.Draft) error {
		next := settingsOf(d.Realm)
		if err := r.Decode(&next); err != nil {
			return err
		}
		if next.EnforceLocalTokens && a.Logins.Origin(d.Realm) != "" {
			return invalid("EnforceLocalTokens is not supported in a namespace that survives its region: its tokens are valid in all members")
		}
		return d.Put(settingsObject, next)
	})
	return endpoint.Response{Value: settingsOf(realm)}, err
}
