package vault

import (
	"cmp"
	"slices"

	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
)

type kubernetesConfig struct {
	logins.Cluster
	// Keys, if set, must have signed a JWT that the cluster is asked about.
	Keys      []string `json:"keys,omitempty"`
	Issuer    string   `json:"issuer,omitempty"`
	AnyIssuer bool     `json:"any_issuer,omitempty"`
	// NoLocalAccount is only reported: the server's own service account is never used.
	NoLocalAccount bool `json:"no_local_account,omitempty"`
}

func (k *kubernetesConfig) fields() fields {
	return fields{
		{"kubernetes_host", &k.Host},
		{"kubernetes_ca_cert", &k.CA},
		{"pem_keys", &k.Keys},
		{"issuer", &k.Issuer},
		{"disable_iss_validation", &k.AnyIssuer},
		{"disable_local_ca_jwt", &k.NoLocalAccount},
		{"use_annotations_as_alias_metadata", unset("service accounts are not read")},
	}
}

// readKubernetesConfig also returns the JWT of the reviewer.
func (c *authCall) readKubernetesConfig() (k *kubernetesConfig, reviewer string, err error) {
	k = &kubernetesConfig{AnyIssuer: true, Cluster: logins.Cluster{TenantBound: c.author.TenantBound()}}
	if _, err := c.readFields(append(k.fields(), field{"token_reviewer_jwt", &reviewer})); err != nil {
		return nil, "", err
	}
	if k.Host == "" {
		return nil, "", invalid("no host provided")
	}
	if len(k.Keys) > 0 {
		err = (&logins.Issuer{Keys: k.Keys}).Check()
	}
	if k.CA == "" && !k.NoLocalAccount {
		c.warn("The CA and the service account of the server's own pod are never used. Set kubernetes_ca_cert, unless a public CA has signed the cluster's certificate.")
	}
	return k, reviewer, cmp.Or(k.Check(), err)
}

type kubernetesRole struct {
	Names      []string `json:"names"`
	Namespaces []string `json:"namespaces"`
	Audience   string   `json:"audience,omitempty"`
	NameSource string   `json:"name_source"`
}

func (r *kubernetesRole) fields() fields {
	return fields{
		{"bound_service_account_names", &r.Names},
		{"bound_service_account_namespaces", &r.Namespaces},
		{"audience", &r.Audience},
		{"alias_name_source", &r.NameSource},
		{"bound_service_account_namespace_selector", unset("list the namespaces, or use a * in their names")},
	}
}

func (r *kubernetesRole) check(*tokenSettings) error {
	switch r.NameSource = cmp.Or(r.NameSource, "serviceaccount_uid"); {
	case len(r.Names) == 0:
		return invalid(`"bound_service_account_names" cannot be empty`)
	case len(r.Namespaces) == 0:
		return invalid(`"bound_service_account_namespaces" cannot be empty`)
	case r.NameSource != "serviceaccount_uid" && r.NameSource != "serviceaccount_name":
		return fault.Field("alias_name_source", "must be serviceaccount_uid or serviceaccount_name")
	}
	return nil
}

func (c *authCall) proveKubernetes(m *loginMethod, role *loginRole, jwt string) (*proven, error) {
	k, r := m.Kubernetes, role.Kubernetes
	claims, err := logins.UnverifiedClaims(jwt) // the cluster verifies them
	if err == nil && len(k.Keys) > 0 {
		_, err = c.h.Logins.VerifySignature(c.ctx, &logins.Issuer{Keys: k.Keys}, jwt)
	}
	if err != nil {
		return nil, err
	}
	if issuer, _ := claims["iss"].(string); !k.AnyIssuer && issuer != cmp.Or(k.Issuer, "kubernetes/serviceaccount") {
		return nil, refused("invalid issuer (iss) claim")
	}
	var audiences []string
	if r.Audience != "" {
		audiences = []string{r.Audience}
	}
	reviewer, err := c.h.Logins.Secret(c.realm, m.object())
	if err = cmp.Or(claims.CheckAudience(logins.Expect{Audiences: audiences, AnyAudience: true}), err); err != nil {
		return nil, err
	}
	account, err := c.h.Logins.ReviewAccount(c.ctx, &k.Cluster, reviewer, jwt, audiences)
	allows := func(patterns []string, name string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool { return matchesGlob(pattern, name) })
	}
	switch {
	case err != nil:
		return nil, err
	case !allows(r.Namespaces, account.Namespace):
		return nil, refused("namespace not authorized")
	case !allows(r.Names, account.Name):
		return nil, refused("service account name not authorized")
	}
	secretName, _ := claims["kubernetes.io/serviceaccount/secret.name"].(string)
	p := &proven{role: role, user: account.UID, shown: account.Namespace + "/" + account.Name, metadata: map[string]string{
		"role": role.name, "service_account_name": account.Name, "service_account_namespace": account.Namespace,
		"service_account_uid": account.UID, "service_account_secret_name": secretName,
	}}
	if r.NameSource == "serviceaccount_name" {
		p.user = p.shown
	}
	return p, nil
}
