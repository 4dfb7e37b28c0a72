package logins

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
)

const (
	maxJWT = 32 << 10
	// keepKeys is how long fetched keys are used before they are fetched again.
	keepKeys = 5 * time.Minute
	maxKeys  = 32
)

// Issuer is the source of the keys of a JWT login method. Exactly one of DiscoveryURL, JWKSURL and Keys is set.
type Issuer struct {
	DiscoveryURL string `json:"discovery_url,omitempty"`
	JWKSURL      string `json:"jwks_url,omitempty"`
	// CA has the PEM certificates that replace those of the system for either URL.
	CA string `json:"ca,omitempty"`
	// Keys has public keys or certificates in PEM format.
	Keys []string `json:"keys,omitempty"`
	// Issuer, if set, is the required iss claim.
	Issuer string `json:"issuer,omitempty"`
	// Algorithms restricts the signature algorithms, unless it is empty.
	Algorithms  []string `json:"algorithms,omitempty"`
	TenantBound bool     `json:"tenant_bound,omitempty"`
}

// Check validates an issuer without contacting it.
func (i *Issuer) Check() error {
	for _, a := range i.Algorithms {
		if !slices.Contains(oidc.Algorithms(), a) {
			return fault.Field("algorithms", "%.16q is not one of %s", a, strings.Join(oidc.Algorithms(), ", "))
		}
	}
	switch discovery, set, keys := i.DiscoveryURL != "", i.JWKSURL != "", len(i.Keys) > 0; {
	case discovery && !set && !keys:
		return cmp.Or(checkURL("discovery URL", i.DiscoveryURL, false), checkCA("CA", i.CA))
	case set && !discovery && !keys:
		return cmp.Or(checkURL("JWKS URL", i.JWKSURL, !i.TenantBound), checkCA("CA", i.CA))
	case keys && !discovery && !set:
		_, err := i.parseKeys()
		return err
	}
	return fault.New(fault.Invalid, "exactly one of a discovery URL, a JWKS URL and public keys must be set")
}

func (i *Issuer) parseKeys() (all oidc.Keys, err error) {
	for _, text := range i.Keys {
		keys, err := oidc.ParseKeys("public keys", text)
		if err != nil {
			return nil, err
		}
		if all = append(all, keys...); len(all) > maxKeys {
			return nil, fault.Field("public keys", "has more than %d keys", maxKeys)
		}
	}
	return all, nil
}

func (i *Issuer) source() oidc.Source {
	return oidc.Source{Issuer: cmp.Or(i.DiscoveryURL, i.JWKSURL), URL: i.JWKSURL, CA: i.CA}
}

func (s *Service) newProviders(tenantBound bool) *oidc.Providers {
	return oidc.NewProviders(oidc.Config{
		Client: func(from oidc.Source) *http.Client { return s.client(from.CA, tenantBound) }, PlainKeySets: !tenantBound,
		OnError: func(issuer string, err error) {
			s.cfg.Log.Warn("cannot fetch the keys of a login method", "issuer", issuer, "error", err)
		},
	})
}

// Probe fetches the keys of an issuer, unless they are static or recent.
func (s *Service) Probe(ctx context.Context, i *Issuer) error {
	if len(i.Keys) > 0 {
		return nil
	}
	_, err := s.providers[i.TenantBound].Get(ctx, i.source(), keepKeys, "")
	return err
}

// Expect has the requirements for the registered claims of a JWT.
type Expect struct {
	// Audiences has the accepted values of aud. If it is empty, a JWT must have no audience, unless AnyAudience is set.
	Audiences   []string
	AnyAudience bool
	// ExpiryLeeway is the lifetime of a JWT without exp, from its iat or nbf. NotBeforeLeeway is how long before exp
	// a JWT without iat and nbf becomes valid. ClockSkew is allowed in every comparison.
	ExpiryLeeway, NotBeforeLeeway, ClockSkew time.Duration
}

// Claims is the payload of a JWT. Numbers are of type json.Number.
type Claims map[string]any

// Find returns a claim by its name or by a JSON pointer, or nil.
func (c Claims) Find(name string) any {
	if !strings.HasPrefix(name, "/") {
		return c[name]
	}
	var at any = map[string]any(c)
	for step := range strings.SplitSeq(name[1:], "/") {
		switch in := at.(type) {
		case map[string]any:
			at = in[strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i < 0 || i >= len(in) {
				return nil
			}
			at = in[i]
		default:
			return nil
		}
	}
	return at
}

func rejected(format string, args ...any) error {
	return fault.New(fault.Unauthenticated, format, args...)
}

func parseJWT(jwt string) (oidc.Token, error) {
	if len(jwt) > maxJWT {
		return oidc.Token{}, rejected("the JWT exceeds %s", fault.Size(maxJWT))
	}
	return oidc.Parse(strings.TrimSpace(jwt))
}

func parseClaims(payload []byte) (c Claims, err error) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	if decoder.UseNumber(); decoder.Decode(&c) != nil || c == nil {
		return nil, rejected("the JWT has malformed claims")
	}
	return c, nil
}

// UnverifiedClaims returns the claims of a JWT without checking anything but its form.
func UnverifiedClaims(jwt string) (Claims, error) {
	token, err := parseJWT(jwt)
	if err != nil {
		return nil, err
	}
	return parseClaims(token.UnverifiedClaims())
}

// VerifySignature returns the claims of a JWT that an issuer has signed. The error is of kind Unauthenticated,
// or Unavailable if the keys cannot be fetched.
func (s *Service) VerifySignature(ctx context.Context, i *Issuer, jwt string) (Claims, error) {
	token, err := parseJWT(jwt)
	if err != nil {
		return nil, err
	}
	rules := &oidc.Rules{Source: i.source(), Keep: keepKeys, Algorithms: i.Algorithms}
	if text, cached := strings.Join(i.Keys, "\n"), false; text != "" {
		if rules.Keys, cached = s.keys.get(text); !cached {
			if rules.Keys, err = i.parseKeys(); err != nil {
				return nil, err
			}
			s.keys.put(0, text, rules.Keys, 10*len(rules.Keys))
		}
	}
	payload, err := s.providers[i.TenantBound].VerifySignature(ctx, token, rules)
	switch {
	case fault.Is(err, fault.Unauthenticated):
		return nil, err
	case err != nil: // the caller is anonymous, so the address and the cause are only in the log
		return nil, fault.Wrap(fault.Unavailable, err, "cannot fetch the keys of the login method").WithHint("the server log has the cause")
	}
	return parseClaims(payload)
}

// VerifyJWT is VerifySignature that also checks the issuer, the audience and the times.
func (s *Service) VerifyJWT(ctx context.Context, i *Issuer, jwt string, want Expect) (Claims, error) {
	c, err := s.VerifySignature(ctx, i, jwt)
	if err != nil {
		return nil, err
	}
	if issuer, _ := c["iss"].(string); i.Issuer != "" && issuer != i.Issuer {
		return nil, rejected("invalid issuer (iss) claim")
	}
	if err := cmp.Or(c.checkTimes(want, time.Now()), c.CheckAudience(want)); err != nil {
		return nil, err
	}
	return c, nil
}

// CheckAudience checks the aud claim.
func (c Claims) CheckAudience(want Expect) error {
	audiences, isList := c["aud"].([]any)
	if !isList && c["aud"] != nil {
		audiences = []any{c["aud"]}
	}
	switch {
	case len(want.Audiences) == 0 && (want.AnyAudience || len(audiences) == 0):
		return nil
	case len(want.Audiences) == 0:
		return rejected("audience claim found in JWT but no audiences bound to the role")
	}
	for _, a := range audiences {
		if text, ok := a.(string); ok && slices.Contains(want.Audiences, text) {
			return nil
		}
	}
	return rejected("invalid audience (aud) claim: audience claim does not match any expected audience")
}

func (c Claims) checkTimes(want Expect, at time.Time) error {
	var times [3]float64
	for i, name := range [...]string{"iat", "nbf", "exp"} {
		if c[name] == nil {
			continue
		}
		number, _ := c[name].(json.Number)
		var err error
		if times[i], err = number.Float64(); err != nil {
			return rejected("the claim %s of the JWT is not a number", name)
		}
	}
	issued, from, until := times[0], times[1], times[2]
	if times == [3]float64{} {
		return rejected("no issued at (iat), not before (nbf), or expiration time (exp) claims in token")
	}
	if until == 0 {
		until = math.Max(issued, from) + want.ExpiryLeeway.Seconds()
	}
	from = cmp.Or(from, issued, until-want.NotBeforeLeeway.Seconds())
	switch now, skew := float64(at.UnixMilli())/1000, want.ClockSkew.Seconds(); {
	case now-skew > until:
		return rejected("invalid expiration time (exp) claim: token is expired")
	case now+skew < from:
		return rejected("invalid not before (nbf) claim: token not yet valid")
	case now+skew < issued:
		return rejected("invalid issued at (iat) claim: token issued in the future")
	}
	return nil
}
