package vault

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// tokenDetails has the attributes of a token that do not affect its permissions.
type tokenDetails struct {
	// Path created the token. Method and Role are set for a login.
	Path        string            `json:"path"`
	Method      string            `json:"method,omitempty"`
	Role        string            `json:"role,omitempty"`
	DisplayName string            `json:"display_name"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	// TTL is the lifetime after a renewal without an increment, and MaxTTL the limit since the creation.
	// A period replaces both. ExplicitMaxTTL also limits a periodic token.
	TTL            lifetime `json:"ttl,omitempty"`
	MaxTTL         lifetime `json:"max_ttl,omitempty"`
	ExplicitMaxTTL lifetime `json:"explicit_max_ttl,omitempty"`
	Period         lifetime `json:"period,omitempty"`
	CreationTTL    lifetime `json:"creation_ttl,omitempty"`
	Renewable      bool     `json:"renewable,omitempty"`
	Batch          bool     `json:"batch,omitempty"`
	// Renewed is only reported.
	Renewed time.Time `json:"renewed,omitzero"`
	// Uses is the number of remaining requests, 0 without a limit, or usedUp.
	Uses     int64    `json:"uses,omitempty"`
	Networks networks `json:"networks,omitempty"`
}

func (d *tokenDetails) encode() []byte { return encodeDetails(d) }

func (d *tokenDetails) kind() string {
	if d.Batch {
		return "batch"
	}
	return "service"
}

// warnOnce is warn for a change, which may be built several times.
func (c *authCall) warnOnce(format string, args ...any) {
	c.warn(format, args...)
	c.warnings = slices.Compact(c.warnings)
}

// policiesOf returns the policies of a token, or the roles that it inherits.
func (c *authCall) policiesOf(t *rbac.Token) []string {
	names := append([]string{}, t.GetGrant().GetPolicies()...)
	if t.GetGrant().GetInherits() {
		for _, s := range c.realm.Policy().Sources(t.GetLogin()) {
			names = append(names, s.Role)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (c *authCall) describeAuth(t *rbac.Token, d *tokenDetails, secret string, now time.Time) object {
	policies := c.policiesOf(t)
	return object{
		"client_token": secret, "accessor": t.Accessor, "policies": policies, "token_policies": policies, "metadata": d.Metadata,
		"lease_duration": until(expiryOf(t), now), "renewable": d.Renewable, "entity_id": "", "token_type": d.kind(),
		"orphan": t.GetGrant().GetParent() == "", "num_uses": max(d.Uses, 0), "mfa_requirement": nil,
	}
}

func (c *authCall) describeToken(t *rbac.Token, secret string) (response, error) {
	d, err := decodeDetails[tokenDetails](t)
	if err != nil {
		return response{}, err
	}
	data := object{
		"id": secret, "accessor": t.Accessor, "display_name": d.DisplayName, "policies": c.policiesOf(t), "meta": d.Metadata, "path": d.Path,
		"creation_time": t.GetCreated().GetSeconds(), "issue_time": timeText(t.GetCreated()), "creation_ttl": d.CreationTTL,
		"ttl": until(expiryOf(t), time.Now()), "expire_time": nil, "explicit_max_ttl": d.ExplicitMaxTTL, "renewable": d.Renewable,
		"num_uses": d.Uses, "type": d.kind(), "orphan": t.GetGrant().GetParent() == "", "entity_id": "",
	}
	if t.GetExpires() != nil {
		data["expire_time"] = timeText(t.GetExpires())
	}
	if !d.Renewed.IsZero() {
		data["last_renewal"], data["last_renewal_time"] = d.Renewed, d.Renewed.Unix()
	}
	if d.Period > 0 {
		data["period"] = d.Period
	}
	if len(d.Networks) > 0 {
		data["bound_cidrs"] = d.Networks
	}
	return response{data: data}, nil
}

// ownToken returns the caller's token and its realm, if the Vault API has issued it.
func (h *Handler) ownToken(req *request) (*logins.Realm, *rbac.Token) {
	if realm, t, ok := h.Logins.GrantOf(&req.caller); ok && realm.API == logins.Vault {
		return realm, t
	}
	return nil, nil
}

// authenticate sets the caller, the tenant and the namespace of a request.
func (h *Handler) authenticate(req *request) (err error) {
	if req.caller, err = h.Gate.Authenticate(req.http); err != nil {
		return err
	}
	if err := req.readHeaders(h.HasNamespace); err != nil {
		return err
	}
	return h.useToken(req)
}

// findToken returns a token of the realm by the parameter token or accessor, or nil.
func (c *authCall) findToken(key, value string) *rbac.Token {
	if t := c.storedToken(key, value); t != nil && !isUsedUp(t) {
		return t
	}
	return nil
}

// storedToken is findToken that includes a token without uses, whose database leases still run.
func (c *authCall) storedToken(key, value string) *rbac.Token {
	t, ok := c.realm.Token(value)
	if key == "token" {
		t, ok = c.realm.TokenWith(value)
	}
	if !ok || t.GetGrant().GetUnusable() {
		return nil
	}
	return t
}

// tokenAction serves the paths below auth/token/.
func (c *authCall) tokenAction(path string) action {
	verb, by, _ := strings.Cut(path, "-")
	run := func() (response, error) { return c.onToken(verb, cmp.Or(by, "token")) }
	_, own := c.h.ownToken(c.request)
	switch path {
	case "create", "create-orphan":
		return c.createAction(path == "create-orphan")
	case "revoke-orphan":
		return action{sudo: true, by: operations{capUpdate: c.revokeAlone}}
	case "tidy":
		return action{by: operations{capUpdate: c.tidy}}
	case "accessors":
		return action{sudo: true, by: operations{capList: c.listAccessors}}
	case "lookup-self":
		return action{self: true, native: own == nil, reads: true, by: operations{capRead: run, capUpdate: run}}
	case "renew-self", "revoke-self":
		return action{self: true, native: own == nil, by: operations{capUpdate: run}}
	case "lookup", "lookup-accessor", "renew", "renew-accessor", "revoke", "revoke-accessor":
		return action{reads: verb == "lookup", by: operations{capUpdate: run}}
	}
	return action{}
}

func (c *authCall) listAccessors() (response, error) {
	var keys []string
	for _, part := range c.h.Logins.Parts(c.realm) {
		for t := range part.Tokens() {
			if !t.GetGrant().GetUnusable() && !isUsedUp(t) {
				keys = append(keys, t.Accessor)
			}
		}
	}
	return listed(keys, nil)
}

// onToken looks up, renews or revokes the token that the parameter by names, or with self that of the caller.
func (c *authCall) onToken(verb, by string) (response, error) {
	var secret, accessor string
	var increment lifetime
	if _, err := c.readFields(fields{{"token", &secret}, {"accessor", &accessor}, {"increment", &increment}}); err != nil {
		return response{}, err
	}
	secret, accessor = strings.TrimSpace(secret), strings.TrimSpace(accessor) // as they are read from a file
	var t *rbac.Token
	find := c.findToken
	if verb == "revoke" {
		find = c.storedToken
	}
	switch by {
	case "self":
		realm, own := c.h.ownToken(c.request)
		if own == nil {
			return c.h.onNativeToken(c.request, verb)
		}
		c.realm, t = realm, own
		secret, _ = Token(c.http.Header) // authentication has checked it
	case "token":
		t = c.findAnywhere(find, by, secret)
	default:
		t, secret = c.findAnywhere(find, by, accessor), ""
	}
	switch {
	case by == "token" && secret == "" || by == "accessor" && accessor == "":
		return response{}, invalid("missing %s", by)
	case t == nil && verb == "revoke":
		return response{}, c.nothingToRevoke(by, secret, accessor)
	case t == nil:
		return noSuchToken(verb, by)
	case verb == "lookup":
		return c.describeToken(t, secret)
	case verb == "renew":
		return c.renew(t.Accessor, secret, increment)
	}
	return response{}, c.change(func(d *logins.Draft) error {
		if t, ok := d.Token(t.Accessor); ok {
			d.DiscardToken(t)
		}
		return nil
	})
}

// findAnywhere also looks for a token that inherits roles, and then selects the part of the realm that has it.
func (c *authCall) findAnywhere(find func(key, value string) *rbac.Token, key, value string) *rbac.Token {
	t := find(key, value)
	if t == nil {
		c.realm = c.h.Logins.Regional(c.realm)
		t = find(key, value)
	}
	return t
}

// nothingToRevoke fails for a credential that is valid elsewhere, because success would say that it no longer works.
func (c *authCall) nothingToRevoke(by, secret, accessor string) error {
	other, err := c.h.Logins.WithSecret(secret)
	if by == "accessor" {
		other, err = c.visibleToken(accessor)
	}
	switch valid := other.Token != nil && !other.Policy().Ended(other.Token, time.Now()); {
	case err != nil:
		return err
	case valid && (other.GetGrant().GetApi() != logins.Vault || other.GetGrant().GetUnusable()):
		return fault.New(fault.Unsupported, "the token was not issued by the Vault API, or is a secret ID").
			WithHint("use `supercluster token revoke`")
	case valid:
		return invalid("the token belongs to another namespace")
	case by == "accessor":
		c.warn("No token found with this accessor")
	}
	return nil
}

// visibleToken finds the token of any API that has an accessor. The caller must not learn about other tenants.
func (c *authCall) visibleToken(accessor string) (logins.Located, error) {
	t, err := c.h.Logins.WithAccessor(accessor)
	if t.Token != nil && accessor != c.caller.Credential.Accessor && t.Policy().Identity(t.Token).GetTenant() != c.realm.Name.Tenant &&
		!c.caller.RegionWide(access.VerbList, record.KindToken) {
		t.Token = nil
	}
	return t, err
}

// noSuchToken responds as Vault does to a token that is not valid.
func noSuchToken(verb, by string) (response, error) {
	switch {
	case by == "accessor":
		return response{}, invalid("invalid accessor")
	case verb == "lookup":
		return errorResponse(http.StatusForbidden, "bad token"), nil
	}
	return response{}, invalid("token not found")
}

func (c *authCall) renew(accessor, secret string, increment lifetime) (resp response, err error) {
	err = c.change(func(draft *logins.Draft) error {
		t, ok := draft.Token(accessor)
		if !ok {
			return invalid("token not found")
		}
		d, err := decodeDetails[tokenDetails](t)
		if err != nil || !d.Renewable {
			return cmp.Or(err, invalid("lease is not renewable"))
		}
		if err := d.followRole(draft.Realm, t.GetGrant().GetPolicies()); err != nil {
			return err
		}
		now := time.Now()
		expires := c.within(c.expiry(d, t.GetCreated().AsTime(), now, increment), draft.Policy(), draft.Policy().Parent(t), increment > 0)
		if !expires.After(now) {
			return invalid("past the max TTL, cannot renew")
		}
		d.Renewed = now.UTC()
		t, err = draft.ReplaceToken(t, func(stored *pb.StoredToken) {
			stored.Expires, stored.Grant.Details = timestamppb.New(expires), d.encode()
		})
		resp = response{auth: c.describeAuth(t, d, secret, now)}
		return err
	})
	return resp, err
}

// followRole gives the token of a login the current lifetimes of its role. If the role now has other policies,
// they can only become shorter, because its author need not have had the permissions of the token.
func (d *tokenDetails) followRole(realm *logins.Realm, policies []string) error {
	if d.Role == "" {
		return nil
	}
	m, err := loadMethod(realm, d.Method)
	if m == nil {
		return cmp.Or(err, invalid("the login method of the token does not exist"))
	}
	role, err := loadRole(realm, m, d.Role)
	if role == nil {
		return cmp.Or(err, invalid("role %q does not exist during renewal", d.Role))
	}
	if role.Token.isDisabled() {
		return invalid("role %q is disabled, so its tokens cannot be renewed", d.Role)
	}
	before := *d
	if d.setLifetimes(m, &role.Token); !slices.Equal(policies, role.Token.granted()) {
		d.TTL, d.MaxTTL, d.Period = min(d.TTL, before.TTL), min(d.MaxTTL, before.MaxTTL), min(d.Period, before.Period)
	}
	return nil
}

// isDisabled reports whether a role binds its tokens to the address from which no client can connect, as `import vault` does.
func (s *tokenSettings) isDisabled() bool {
	return len(s.Networks) == 1 && strings.TrimSuffix(s.Networks[0], "/32") == "255.255.255.255"
}

func (d *tokenDetails) setLifetimes(m *loginMethod, s *tokenSettings) {
	d.TTL, d.MaxTTL, d.Period = cmp.Or(s.TTL, m.defaultTTL()), shortest(s.MaxTTL, m.maxTTL()), s.Period
}
