package acl

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/lazy"
	"supercluster/registry/access"
)

// The types of auth methods.
const (
	typeJWT        = "jwt"
	typeKubernetes = "kubernetes"
)

// Consul's defaults for the times of a JWT.
const (
	defaultLeeway = 150 * time.Second
	defaultSkew   = time.Minute
)

// reviewerKey is the secret in the Config of a Kubernetes method. It is stored encrypted, outside of the method.
const reviewerKey = "ServiceAccountJWT"

var methodName = lazy.Regexp(`^[\w-]{1,128}$`)

type method struct {
	Name, Type                              string
	DisplayName, Description, TokenLocality string                     `json:",omitempty"`
	MaxTokenTTL                             wire.Duration              `json:",omitempty"`
	Config                                  map[string]json.RawMessage `json:",omitempty"`
	// These are rejected unless they are empty.
	NamespaceRules  []json.RawMessage `json:",omitempty"`
	TokenNameFormat string            `json:",omitempty"`
	common
}

// storedMethod also has whether its author was bound to a tenant, which limits the addresses that it may connect to.
type storedMethod struct {
	method
	TenantBound bool
	// NeedsAnnotations makes a login fail if the cluster does not show the service account. Stored methods can
	// lack it, and their reviewers then need no permission for that.
	NeedsAnnotations bool `json:",omitempty"`
}

type jwtConfig struct {
	JWKSURL, JWKSCACert, OIDCDiscoveryURL, OIDCDiscoveryCACert, BoundIssuer string
	JWTValidationPubKeys, JWTSupportedAlgs, BoundAudiences                  []string
	ClaimMappings, ListClaimMappings                                        map[string]string
	ExpirationLeeway, NotBeforeLeeway, ClockSkewLeeway                      wire.Duration
}

type kubernetesConfig struct{ Host, CACert, ServiceAccountJWT string }

// config decodes Config. Clients send the keys of other types of methods with empty values.
func (m *method) config(into any) error {
	set := maps.Clone(m.Config)
	maps.DeleteFunc(set, func(_ string, value json.RawMessage) bool {
		return slices.Contains([]string{"null", `""`, "false", "0", "[]", "{}"}, string(value))
	})
	encoded, err := json.Marshal(set)
	if err == nil {
		err = wire.Decode(encoded, into)
	}
	if err != nil {
		return invalid("Invalid Auth Method: error decoding config: %v", err)
	}
	return nil
}

func (c *jwtConfig) issuer(tenantBound bool) *logins.Issuer {
	i := &logins.Issuer{
		DiscoveryURL: c.OIDCDiscoveryURL, JWKSURL: c.JWKSURL, CA: c.JWKSCACert, Keys: c.JWTValidationPubKeys,
		Issuer: cmp.Or(c.BoundIssuer, c.OIDCDiscoveryURL), Algorithms: c.JWTSupportedAlgs, TenantBound: tenantBound,
	}
	if c.OIDCDiscoveryURL != "" {
		i.CA = c.OIDCDiscoveryCACert
	}
	if len(i.Algorithms) == 0 {
		i.Algorithms = []string{"RS256"}
	}
	return i
}

func (c *jwtConfig) expect() logins.Expect {
	// A negative leeway stands for none.
	leeway := func(d wire.Duration, otherwise time.Duration) time.Duration {
		return max(cmp.Or(time.Duration(d), otherwise), 0)
	}
	return logins.Expect{
		Audiences: c.BoundAudiences, ClockSkew: leeway(c.ClockSkewLeeway, defaultSkew),
		ExpiryLeeway: leeway(c.ExpirationLeeway, defaultLeeway), NotBeforeLeeway: leeway(c.NotBeforeLeeway, defaultLeeway),
	}
}

func (c *kubernetesConfig) cluster(tenantBound bool) *logins.Cluster {
	return &logins.Cluster{Host: c.Host, CA: c.CACert, TenantBound: tenantBound}
}

// validate also removes the secret from Config, and returns it.
func (m *storedMethod) validate() (secret string, _ error) {
	switch {
	case !methodName().MatchString(m.Name):
		return "", invalid("Invalid Auth Method: the Name must have 1 to 128 letters, digits, - and _")
	case max(len(m.Description), len(m.DisplayName)) > maxDescription:
		return "", invalid("The description has more than %d bytes", maxDescription)
	case m.MaxTokenTTL < 0, !slices.Contains([]string{"", "local", "global"}, m.TokenLocality):
		return "", invalid("Invalid Auth Method: MaxTokenTTL cannot be negative, and TokenLocality must be local or global")
	case len(m.NamespaceRules) > 0 || m.TokenNameFormat != "":
		return "", invalid("Invalid Auth Method: NamespaceRules and TokenNameFormat are not supported")
	case m.Type == typeJWT:
		c := &jwtConfig{}
		return "", cmp.Or(m.config(c), explain("Invalid Auth Method", c.issuer(m.TenantBound).Check()))
	case m.Type != typeKubernetes:
		return "", invalid("Invalid Auth Method: Type should be one of: jwt, kubernetes")
	}
	c := &kubernetesConfig{}
	if err := m.config(c); err != nil {
		return "", err
	}
	if c.Host == "" || c.CACert == "" || c.ServiceAccountJWT == "" {
		return "", invalid("Invalid Auth Method: Config.Host, Config.CACert and Config.ServiceAccountJWT are required")
	}
	maps.DeleteFunc(m.Config, func(key string, _ json.RawMessage) bool {
		return strings.EqualFold(strings.ReplaceAll(key, "_", ""), reviewerKey)
	})
	if c.ServiceAccountJWT == hiddenSecret {
		return "", invalid("Invalid Auth Method: Config.ServiceAccountJWT must be the token itself")
	}
	return c.ServiceAccountJWT, explain("Invalid Auth Method", c.cluster(m.TenantBound).Check())
}

func (a *api) methodEndpoints() []endpoint.Endpoint {
	return []endpoint.Endpoint{
		a.reader("auth-methods", "ACLAuthMethodList", listMethods),
		a.reader("auth-method/", "ACLAuthMethodRead", func(r *endpoint.Request, realm *logins.Realm) (any, error) { return a.showMethod(r, realm, r.Rest) }),
		writer(http.MethodPut, "auth-method", "ACLAuthMethodCreate", a.putMethod),
		writer(http.MethodPut, "auth-method/", "ACLAuthMethodUpdate", a.putMethod),
		writer(http.MethodDelete, "auth-method/", "ACLAuthMethodDelete", a.deleteMethod),
	}
}

func listMethods(_ *endpoint.Request, realm *logins.Realm) (any, error) {
	all, err := loadAll[method](realm, methods)
	for _, m := range all {
		m.Config = nil
	}
	return all, err
}

// showMethod includes the secret of a method only for a caller who may replace the method.
func (a *api) showMethod(r *endpoint.Request, realm *logins.Realm, name string) (*method, error) {
	m, err := load[method](realm, methods, name)
	if m == nil {
		return nil, cmp.Or(err, notFound("auth method"))
	}
	if m.Type == typeKubernetes {
		var secret string
		if r.Caller.Current().Allows(permission(r, access.VerbPut)) && requireManagement(r, "") == nil {
			secret, _ = a.Logins.Secret(realm, methods.object(name)) // it is empty on a server without the key
		}
		m.Config[reviewerKey], err = json.Marshal(cmp.Or(secret, hiddenSecret))
	}
	return m, err
}

func (a *api) putMethod(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	m := &storedMethod{TenantBound: r.Caller.TenantBound()}
	if err := cmp.Or(requireManagement(r, "an auth method"), decode(r, &m.method)); err != nil {
		return res, err
	}
	if m.Name = cmp.Or(m.Name, r.Rest); r.Rest != "" && !strings.EqualFold(m.Name, r.Rest) {
		return res, invalid("AuthMethod Name in URL and payload do not match")
	}
	secret, err := m.validate()
	if err != nil {
		return res, err
	}
	realm, err := a.change(ctx, r, func(d *logins.Draft) error {
		old, err := load[storedMethod](d.Realm, methods, m.Name)
		if err == nil && old != nil && old.Type != m.Type {
			return invalid("the Type field of an Auth Method is immutable")
		}
		m.NeedsAnnotations = m.Type == typeKubernetes && (old == nil || old.NeedsAnnotations || r.Query.Has("import"))
		return cmp.Or(d.Put(methods.object(m.Name), m), d.PutSecret(methods.object(m.Name), secret))
	})
	if err == nil {
		res.Value, err = a.showMethod(r, realm, m.Name)
	}
	return res, err
}

// deleteMethod also deletes the binding rules of a method, and ends its tokens.
func (a *api) deleteMethod(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if err := requireManagement(r, "changing an auth method"); err != nil {
		return endpoint.Response{}, err
	}
	_, err := a.change(ctx, r, func(d *logins.Draft) error {
		rules, err := rulesOfMethod(d.Realm, r.Rest)
		for _, rule := range rules {
			d.Remove(bindingRules.object(rule.ID))
		}
		d.Remove(methods.object(r.Rest))
		return err
	})
	return endpoint.Response{Value: true}, err
}
