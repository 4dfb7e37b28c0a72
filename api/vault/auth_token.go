package vault

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

const (
	// usedUp is tokenDetails.Uses of a token that serves its last request.
	usedUp = -1
	// lastRequestTime is how long such a token stays stored, for the calls that the request makes.
	lastRequestTime = time.Minute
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

// shortest returns the smaller of two limits, of which 0 is none.
func shortest[T ~int64](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// until returns the seconds that remain, and 0 for the zero time.
func until(expires, now time.Time) lifetime {
	if expires.IsZero() {
		return 0
	}
	return max(1, lifetime(expires.Sub(now).Round(time.Second)/time.Second))
}

func expiryOf(t *rbac.Token) time.Time {
	if t.GetExpires() == nil {
		return time.Time{}
	}
	return t.GetExpires().AsTime()
}

// expiry returns when a token ends that is created or renewed now.
func (c *authCall) expiry(d *tokenDetails, created, now time.Time, increment lifetime) time.Time {
	ttl, limit := cmp.Or(increment, d.TTL), shortest(d.MaxTTL, d.ExplicitMaxTTL)
	if d.Period > 0 {
		ttl, limit = shortest(d.Period, d.MaxTTL), d.ExplicitMaxTTL
	}
	expires, deadline := now.Add(ttl.duration()), created.Add(limit.duration())
	if limit == 0 || !expires.After(deadline) {
		return expires
	}
	c.warnOnce("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly", ttl.duration(), until(deadline, now).duration())
	return deadline
}

// warnOnce is warn for a change, which may be built several times.
func (c *authCall) warnOnce(format string, args ...any) {
	c.warn(format, args...)
	c.warnings = slices.Compact(c.warnings)
}

// within returns an expiry that is not after that of a parent, which may be nil.
func within(expires time.Time, parent *rbac.Token) time.Time {
	if parent != nil && parent.GetExpires() != nil && (expires.IsZero() || expiryOf(parent).Before(expires)) {
		return expiryOf(parent)
	}
	return expires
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

// useToken enforces the networks of the caller's token, and counts the request against its uses.
func (h *Handler) useToken(req *request) error {
	if !req.caller.Credential.Granted {
		return nil
	}
	if h.kvOnly() {
		return fault.New(fault.Denied, "this server cannot enforce the restrictions of a token that has policies").
			WithHint("use a token from `supercluster token create`")
	}
	realm, t := h.ownToken(req)
	if t == nil {
		return nil
	}
	d, err := decodeDetails[tokenDetails](t)
	if err != nil || d.Uses == 0 && d.Networks.contains(req.address()) {
		return err
	}
	return h.Calls.Serve(req.http, methodUseToken, anyToken, func(ctx context.Context) error {
		if !d.Networks.contains(req.address()) {
			return fault.New(fault.Denied, "the token of %q cannot be used from %v", req.caller.Name, req.address())
		}
		_, err := h.Logins.Change(ctx, core.CallFrom(ctx).Caller, logins.Vault, realm.Name, func(draft *logins.Draft) error {
			return countUse(draft, t.Accessor)
		})
		return err
	})
}

func countUse(draft *logins.Draft, accessor string) error {
	t, ok := draft.Token(accessor)
	if !ok {
		return refused("the token has expired or was revoked")
	}
	d, err := decodeDetails[tokenDetails](t)
	if err != nil || d.Uses == usedUp {
		return cmp.Or(err, refused("the token has no uses left"))
	}
	_, err = draft.ReplaceToken(t, func(stored *pb.StoredToken) {
		if d.Uses--; d.Uses == 0 {
			d.Uses, d.Renewable, stored.Expires = usedUp, false, timestamppb.New(within(time.Now().Add(lastRequestTime), t))
		}
		stored.Grant.Details = d.encode()
	})
	return err
}

// findToken returns a token of the realm by the parameter token or accessor, or nil.
func (c *authCall) findToken(key, value string) *rbac.Token {
	t, ok := c.realm.Token(value)
	if key == "token" {
		t, ok = c.realm.TokenWith(value)
	}
	if !ok || t.GetGrant().GetUnusable() {
		return nil
	}
	if d, err := decodeDetails[tokenDetails](t); err == nil && d.Uses == usedUp {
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
	for t := range c.realm.Tokens() {
		if !t.GetGrant().GetUnusable() {
			keys = append(keys, t.Accessor)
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
	var t *rbac.Token
	switch by {
	case "self":
		realm, own := c.h.ownToken(c.request)
		if own == nil {
			return c.h.onNativeToken(c.request, verb)
		}
		c.realm, t = realm, own
		secret, _ = Token(c.http.Header) // authentication has checked it
	case "token":
		t = c.findToken(by, secret)
	default:
		t, secret = c.findToken(by, accessor), ""
	}
	switch {
	case by == "token" && secret == "" || by == "accessor" && accessor == "":
		return response{}, invalid("missing %s", by)
	case t == nil:
		return c.noSuchToken(verb, by, secret)
	case verb == "lookup":
		return c.describeToken(t, secret)
	case verb == "renew":
		return c.renew(t.Accessor, secret, increment)
	}
	return response{}, c.change(func(d *logins.Draft) error {
		if t, ok := d.Token(t.Accessor); ok {
			d.RemoveToken(t)
		}
		return nil
	})
}

// noSuchToken responds as Vault does to a token that is not valid.
func (c *authCall) noSuchToken(verb, by, secret string) (response, error) {
	switch other := c.realm.Policy().Lookup(secret); {
	case verb == "revoke" && other != nil && other.GetGrant() == nil: // success would say that it no longer works
		return response{}, fault.New(fault.Unsupported, "the token was not issued by the Vault API").WithHint("use `supercluster token revoke`")
	case verb == "revoke" && other != nil && !other.Expired(time.Now()):
		return response{}, invalid("the token belongs to another namespace")
	case verb == "revoke" && by == "accessor":
		c.warn("No token found with this accessor")
		return response{}, nil
	case verb == "revoke":
		return response{}, nil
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
		expires := within(c.expiry(d, t.GetCreated().AsTime(), now, increment), draft.Policy().Parent(t))
		if !expires.After(now) {
			return invalid("past the max TTL, cannot renew")
		}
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
	before := *d
	if d.setLifetimes(m, &role.Token); !slices.Equal(policies, role.Token.granted()) {
		d.TTL, d.MaxTTL, d.Period = min(d.TTL, before.TTL), min(d.MaxTTL, before.MaxTTL), min(d.Period, before.Period)
	}
	return nil
}

func (d *tokenDetails) setLifetimes(m *loginMethod, s *tokenSettings) {
	d.TTL, d.MaxTTL, d.Period = cmp.Or(s.TTL, m.defaultTTL()), shortest(s.MaxTTL, m.maxTTL()), s.Period
}
