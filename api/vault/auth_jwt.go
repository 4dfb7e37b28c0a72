package vault

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
)

// The defaults of the leeways of a JWT role.
const (
	standardLeeway = 150 * time.Second
	standardSkew   = time.Minute
)

const browserLogin unset = "it belongs to logins with a browser, for which there is `supercluster login`"

type jwtConfig struct {
	logins.Issuer
	DefaultRole string `json:"default_role,omitempty"`
	// Of these two, only the one that belongs to the URL in use has an effect.
	DiscoveryCA string `json:"discovery_ca,omitempty"`
	JWKSCA      string `json:"jwks_ca,omitempty"`
	// NamespaceInState affects only logins with a browser. Terraform sets it by default, and expects it back.
	NamespaceInState bool `json:"namespace_in_state,omitempty"`
}

func (j *jwtConfig) fields() fields {
	return fields{
		{"oidc_discovery_url", &j.DiscoveryURL},
		{"oidc_discovery_ca_pem", &j.DiscoveryCA},
		{"jwks_url", &j.JWKSURL},
		{"jwks_ca_pem", &j.JWKSCA},
		{"jwt_validation_pubkeys", &j.Keys},
		{"jwt_supported_algs", &j.Algorithms},
		{"bound_issuer", &j.Issuer.Issuer},
		{"default_role", &j.DefaultRole},
		{"namespace_in_state", &j.NamespaceInState},
		{"oidc_client_id", browserLogin},
		{"oidc_client_secret", browserLogin},
		{"oidc_response_mode", browserLogin},
		{"oidc_response_types", browserLogin},
		{"provider_config", browserLogin},
		{"jwks_pairs", unset("enable one method for each key set")},
		{"unsupported_critical_cert_extensions", unset("certificates are verified in full")},
	}
}

func (c *authCall) readJWTConfig() (*jwtConfig, error) {
	j := &jwtConfig{NamespaceInState: true}
	if _, err := c.readFields(j.fields()); err != nil {
		return nil, err
	}
	if j.CA, j.TenantBound = j.JWKSCA, c.author.TenantBound(); j.DiscoveryURL != "" {
		j.CA = j.DiscoveryCA
	}
	if err := j.Check(); err != nil {
		return nil, err
	}
	if err := c.h.Logins.Probe(c.ctx, &j.Issuer); err != nil {
		if why, ok := fault.As(err); ok && !j.TenantBound {
			return nil, invalid("error checking the URL of the keys: %s", why.Error())
		}
		// The details would tell a tenant what listens on the server's network.
		return nil, fault.New(fault.Invalid, "error checking the URL of the keys").WithHint("check the URL and the CA; the server log has the cause")
	}
	return j, nil
}

type jwtRole struct {
	Type            string            `json:"type"`
	UserClaim       string            `json:"user_claim"`
	UserIsPointer   bool              `json:"user_is_pointer,omitempty"`
	Audiences       []string          `json:"audiences,omitempty"`
	Subject         string            `json:"subject,omitempty"`
	Claims          params            `json:"claims,omitempty"`
	ClaimsType      string            `json:"claims_type"`
	Mappings        map[string]string `json:"mappings,omitempty"`
	GroupsClaim     string            `json:"groups_claim,omitempty"`
	ExpiryLeeway    leeway            `json:"expiry_leeway,omitempty"`
	NotBeforeLeeway leeway            `json:"not_before_leeway,omitempty"`
	ClockSkew       leeway            `json:"clock_skew,omitempty"`
	// As in Vault, these have no effect on a role of the type jwt. Clients send them, and expect them back.
	RedirectURIs   []string `json:"redirect_uris,omitempty"`
	Scopes         []string `json:"scopes,omitempty"`
	MaxAge         lifetime `json:"max_age,omitempty"`
	VerboseLogging bool     `json:"verbose_logging,omitempty"`
}

func (r *jwtRole) fields() fields {
	return fields{
		{"role_type", &r.Type},
		{"user_claim", &r.UserClaim},
		{"user_claim_json_pointer", &r.UserIsPointer},
		{"bound_audiences", &r.Audiences},
		{"bound_subject", &r.Subject},
		{"bound_claims", &r.Claims},
		{"bound_claims_type", &r.ClaimsType},
		{"claim_mappings", &r.Mappings},
		{"groups_claim", &r.GroupsClaim},
		{"expiration_leeway", &r.ExpiryLeeway},
		{"not_before_leeway", &r.NotBeforeLeeway},
		{"clock_skew_leeway", &r.ClockSkew},
		{"allowed_redirect_uris", &r.RedirectURIs},
		{"oidc_scopes", &r.Scopes},
		{"max_age", &r.MaxAge},
		{"verbose_oidc_logging", &r.VerboseLogging},
	}
}

func (r *jwtRole) check(s *tokenSettings) error {
	targets := slices.Sorted(maps.Values(r.Mappings))
	switch r.ClaimsType = cmp.Or(r.ClaimsType, "string"); {
	case r.Type != typeJWT:
		return fault.New(fault.Unsupported, "role_type must be jwt: logins with a browser are not supported by SuperCluster's Vault API").
			WithHint("set role_type=jwt; people can sign in with `supercluster login`")
	case r.UserClaim == "":
		return invalid("a user claim must be defined on the role")
	case r.ClaimsType != "string" && r.ClaimsType != "glob":
		return fault.Field("bound_claims_type", "must be string or glob")
	case len(r.Audiences) == 0 && len(s.Networks) == 0 && r.Subject == "" && len(r.Claims) == 0:
		return invalid("must have at least one bound constraint when creating/updating a role")
	case slices.Contains(targets, "role"):
		return invalid(`metadata key "role" is reserved and may not be a mapping destination`)
	case len(slices.Compact(targets)) < len(r.Mappings):
		return invalid("multiple keys are mapped to the same metadata key")
	}
	for name, raw := range r.Claims {
		for _, value := range boundValues(raw) {
			_, isText := value.(string)
			if _, isScalar := claimText(value); !isScalar || r.ClaimsType == "glob" && !isText {
				return fault.Field("bound_claims", "%.64q must be a string or a list of strings; without globs, also numbers and booleans", name)
			}
		}
	}
	return nil
}

func boundValues(raw json.RawMessage) []any {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // it has been parsed before, and nil matches nothing
	return asList(value)
}

func asList(value any) []any {
	if list, ok := value.([]any); ok {
		return list
	}
	return []any{value}
}

// claimText returns a string, a number or a boolean as text.
func claimText(value any) (string, bool) {
	switch v := value.(type) {
	case string:
		return v, true
	case json.Number:
		return v.String(), true
	case bool:
		return strconv.FormatBool(v), true
	}
	return "", false
}

// matches reports whether one of the values of a claim is one of the bound values.
func (r *jwtRole) matches(bound json.RawMessage, claim any) bool {
	return slices.ContainsFunc(boundValues(bound), func(want any) bool {
		return slices.ContainsFunc(asList(claim), func(got any) bool {
			pattern, _ := want.(string)
			if text, isText := got.(string); r.ClaimsType == "glob" {
				return isText && matchesGlob(pattern, text)
			}
			_, isScalar := claimText(got)
			return isScalar && got == want
		})
	})
}

func (c *authCall) proveJWT(m *loginMethod, role *loginRole, jwt string) (*proven, error) {
	r := role.JWT
	claims, err := c.h.Logins.VerifyJWT(c.ctx, &m.JWT.Issuer, jwt, logins.Expect{
		Audiences: r.Audiences, ExpiryLeeway: r.ExpiryLeeway.or(standardLeeway), NotBeforeLeeway: r.NotBeforeLeeway.or(standardLeeway),
		ClockSkew: r.ClockSkew.or(standardSkew),
	})
	if why, ok := fault.As(err); ok && why.Kind == fault.Unauthenticated {
		return nil, refused("error validating token: %s", why.Message)
	} else if err != nil {
		return nil, err
	}
	if subject, _ := claims["sub"].(string); r.Subject != "" && subject != r.Subject {
		return nil, refused("error validating token: invalid subject (sub) claim")
	}
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		if claim := claims.Find(name); claim == nil {
			return nil, refused("error validating claims: claim %q is missing", name)
		} else if !r.matches(r.Claims[name], claim) {
			return nil, refused("error validating claims: claim %q does not match any associated bound claim values", name)
		}
	}
	user, _ := claims[r.UserClaim].(string)
	if r.UserIsPointer && strings.HasPrefix(r.UserClaim, "/") {
		user, _ = claims.Find(r.UserClaim).(string)
	}
	if user == "" {
		return nil, refused("claim %q not found in token, or it is not a string", r.UserClaim)
	}
	if r.GroupsClaim != "" && claims.Find(r.GroupsClaim) == nil {
		return nil, refused("%q claim not found in token", r.GroupsClaim)
	}
	p := &proven{role: role, user: user, shown: user, metadata: map[string]string{"role": role.name}}
	for name, key := range r.Mappings {
		if text, ok := claimText(claims.Find(name)); ok {
			p.metadata[key] = text
		} else if claims.Find(name) != nil {
			return nil, refused("error converting claim %q to string", name)
		}
	}
	return p, nil
}
