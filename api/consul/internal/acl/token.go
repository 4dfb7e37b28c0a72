package acl

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/internal/logins"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// The anonymous token of the namespace default in the tenant default. It is stored only while it has links.
const (
	AnonymousSecret   = "anonymous"
	anonymousAccessor = "00000000-0000-0000-0000-000000000002"
)

// hiddenSecret stands for a secret that is not stored, or that the caller may not see.
const hiddenSecret = "<hidden>"

// IsAnonymous reports whether a token, which may be nil, gives permissions to requests without a credential.
func IsAnonymous(t *rbac.Token) bool {
	return t != nil && t.GetGrant().GetApi() == logins.Consul && t.Alias() == anonymousAccessor
}

func isDefault(in registry.NamespaceKey) bool { return in == registry.NamespaceOf("", "") }

// details are the attributes of a token that its record has no field for.
type details struct {
	Name       string `json:",omitempty"`
	Local      bool
	AuthMethod string `json:",omitempty"`
}

type token struct {
	AccessorID, SecretID, Description string
	links
	details
	ExpirationTTL  wire.Duration `json:",omitempty"`
	ExpirationTime *time.Time    `json:",omitempty"`
	CreateTime     time.Time
	Hash           []byte
	common
}

// errNoToken has the status of Consul, which differs from that for other objects.
var errNoToken = endpoint.Errorf(http.StatusForbidden, "token does not exist: ACL not found")

func (a *api) tokenEndpoints() []endpoint.Endpoint {
	return []endpoint.Endpoint{
		a.reader("tokens", "ACLTokenList", a.listTokens),
		a.reader("token/", "ACLTokenRead", a.readToken),
		writer(http.MethodPut, "token", "ACLTokenCreate", a.putToken),
		writer(http.MethodPut, "token/", "ACLTokenUpdate", a.putToken),
		writer(http.MethodDelete, "token/", "ACLTokenDelete", a.deleteToken),
	}
}

// describe returns a stored token without its secret and the names of its links.
func describe(t *rbac.Token) (*token, error) {
	out := &token{AccessorID: t.Alias(), SecretID: hiddenSecret, Description: t.GetDescription(), CreateTime: t.GetCreated().AsTime()}
	if out.Indexes = (wire.Indexes{CreateIndex: t.Created, ModifyIndex: t.Revision}); t.GetExpires() != nil {
		out.ExpirationTime = new(t.GetExpires().AsTime())
	}
	var err error
	out.links, err = linksOf(t.GetGrant())
	out.Hash = hashOf(out.Description, out.links)
	return out, cmp.Or(err, json.Unmarshal(t.GetGrant().GetDetails(), &out.details))
}

func emptyAnonymousToken() *token {
	t := &token{AccessorID: anonymousAccessor, SecretID: AnonymousSecret, Description: "Anonymous Token", CreateTime: time.Unix(0, 0).UTC()}
	t.Hash, t.Indexes = hashOf(t.Description, t.links), wire.Indexes{CreateIndex: 1, ModifyIndex: 1}
	return t
}

// show returns the token with an accessor. It has secret, or else the stored one if the caller may see that.
func (a *api) show(r *endpoint.Request, realm *logins.Realm, accessor, secret string) (*token, error) {
	t, ok := realm.Token(accessor)
	if !ok && accessor == anonymousAccessor && isDefault(realm.Name) {
		return emptyAnonymousToken(), nil
	} else if !ok {
		return nil, errNoToken
	}
	out, err := describe(t)
	if out.name(realm); secret != "" {
		out.SecretID = secret
	} else {
		out.SecretID = a.secretOf(r, realm, t)
	}
	return out, err
}

// secretOf returns the secret of a token to a caller who could also create a token with its permissions.
func (a *api) secretOf(r *endpoint.Request, realm *logins.Realm, t *rbac.Token) string {
	if t.Alias() == anonymousAccessor {
		return AnonymousSecret
	}
	if t.GetGrant().GetSealed() == nil || !r.Caller.Current().Allows(permission(r, access.VerbPut)) || a.reviewGrant(r, realm, "the token", t.GetGrant()) != nil {
		return hiddenSecret
	}
	secret, _ := realm.SecretOf(t) // it is empty on a server without the key
	return cmp.Or(secret, hiddenSecret)
}

func (a *api) readToken(r *endpoint.Request, realm *logins.Realm) (any, error) {
	t, err := a.show(r, realm, strings.ToLower(r.Rest), "")
	if expanded, _ := r.Bool("expanded"); err != nil || !expanded {
		return t, err
	}
	linkedRoles, linkedPolicies, err := expand(realm, t.links)
	for _, linked := range linkedRoles {
		linked.name(realm)
	}
	return struct {
		*token
		ExpandedPolicies      []*policy
		ExpandedRoles         []*role
		AgentACLDefaultPolicy string
	}{t, linkedPolicies, linkedRoles, "deny"}, err
}

// selector returns whether the parameters of a list select a token.
func selector(r *endpoint.Request) (selects func(*token) bool, filtered bool, _ error) {
	tests := map[string]func(*token, string) bool{
		"policy":     func(t *token, id string) bool { return hasLink(t.Policies, id) },
		"role":       func(t *token, id string) bool { return hasLink(t.Roles, id) },
		"authmethod": func(t *token, name string) bool { return strings.EqualFold(t.AuthMethod, name) },
		"servicename": func(t *token, name string) bool {
			return slices.ContainsFunc(t.templates(), func(p templatedPolicy) bool {
				return p.TemplateName == consulacl.ServiceTemplate && p.TemplateVariables.name() == name
			})
		},
	}
	selects = func(*token) bool { return true }
	for name, test := range tests {
		if value := r.Query.Get(name); value != "" && filtered {
			return nil, false, invalid("can only filter by one of policy, role, serviceName, or methodName at a time")
		} else if value != "" {
			selects, filtered = func(t *token) bool { return test(t, value) }, true
		}
	}
	return selects, filtered, nil
}

func (a *api) listTokens(r *endpoint.Request, realm *logins.Realm) (any, error) {
	selects, filtered, err := selector(r)
	if err != nil {
		return nil, err
	}
	all, names := []*token{}, map[string]string{}
	if _, stored := realm.Token(anonymousAccessor); !stored && !filtered && isDefault(realm.Name) {
		all = append(all, emptyAnonymousToken())
	}
	for t := range realm.Tokens() {
		out, err := describe(t)
		if err != nil {
			return nil, err
		}
		if !selects(out) {
			continue
		}
		out.nameWith(func(f folder, id string) string {
			if _, known := names[f.object(id)]; !known {
				names[f.object(id)] = nameOf(realm, f, id)
			}
			return names[f.object(id)]
		})
		out.SecretID, all = a.secretOf(r, realm, t), append(all, out)
	}
	return all, nil
}

// self describes the caller. Clients use it to test their token.
func (a *api) self(_ context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	p := &r.Caller.Principal
	res.Index = max(a.Views.View().At().System, 1)
	if realm, t, ok := a.Logins.GrantOf(p); ok {
		res.Value, err = a.show(r, realm, t.Alias(), cmp.Or(r.Token, AnonymousSecret))
		return res, err
	}
	// Any other credential has its roles by name, and no secret.
	native := struct {
		AccessorID, Description string
		Roles                   []struct{ Name string } `json:",omitempty"`
		Local                   bool
		ExpirationTime          *time.Time `json:",omitempty"`
	}{AccessorID: p.Credential.Accessor, Description: p.Name, Local: true}
	if p.Credential.Expires != 0 {
		native.ExpirationTime = new(time.Unix(0, p.Credential.Expires).UTC())
	}
	for _, source := range p.Rights.Sources() {
		if name := (struct{ Name string }{source.Role}); !slices.Contains(native.Roles, name) {
			native.Roles = append(native.Roles, name)
		}
	}
	res.Value = native
	return res, nil
}
