package vault

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/api/status"
	"supercluster/api/vault/vaultpolicy"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/registry/access"
)

// maxLoginBody limits the body of a request without a token.
const maxLoginBody = 64 << 10

// proven is what a login has established.
type proven struct {
	role *loginRole
	// user is the name for templates, and shown the name in logs.
	user, shown string
	metadata    map[string]string
	// networks, if set, replace those of the role.
	networks networks
}

// tryLogin serves a request if its path is the login of a method. A token in the request only selects the
// tenant and the namespace. A client cannot tell a missing method from a missing namespace.
func (c *authCall) tryLogin() (resp response, isLogin bool, err error) {
	path, ok := strings.CutPrefix(strings.TrimSuffix(c.at, "/login"), methodPrefix)
	if !ok {
		return response{}, false, nil
	}
	req := *c.request
	req.caller = c.h.ownerOf(req.http)
	if err := req.readHeaders(c.h.HasNamespace); err != nil {
		return response{}, false, err
	}
	login := &authCall{request: &req, h: c.h, at: c.at}
	if err := login.refresh(); err != nil && !fault.Is(err, fault.NotFound) {
		return response{}, false, err
	}
	m, err := loadMethod(login.realm, path)
	if m == nil || m.Type == typeToken {
		return response{}, false, err
	}
	want := access.Request{Tenant: login.realm.Name.Tenant, Namespace: login.realm.Name.Namespace, Name: c.at}
	err = c.h.Gate.Serve(req.http, methodLogin, want, func(ctx context.Context) (err error) {
		req.ctx, login.author = ctx, core.CallFrom(ctx).Caller
		resp, err = login.login(m)
		return err
	})
	if c.warnings = req.warnings; err == nil {
		return resp, true, nil
	}
	// These are the statuses of Vault.
	if e := status.Public(status.FromGRPC(err)); e.Kind == fault.Unauthenticated && m.Type != typeKubernetes {
		return errorResponse(http.StatusBadRequest, e.Text()), true, nil
	}
	return failure(err), true, nil
}

// ownerOf returns a principal without permissions that has the tenant and the namespace of a request's token.
func (h *Handler) ownerOf(r *http.Request) (p access.Principal) {
	secret, _ := Token(r.Header) // an ambiguous token selects nothing
	if secret == "" {
		return p
	}
	if t, _ := h.Logins.WithSecret(secret); t.Token != nil {
		p.Identity, p.Credential = t.Policy().Identity(t.Token), access.Credential{Accessor: t.Accessor, Granted: t.GetGrant() != nil}
		if realm, _, ok := h.Logins.GrantOf(&p); ok && !t.GetGrant().GetInherits() {
			p.Tenant, p.Namespace = realm.Name.Tenant, realm.Name.Namespace
		}
	}
	return p
}

func refused(format string, args ...any) error {
	return fault.New(fault.Unauthenticated, format, args...)
}

func (c *authCall) login(m *loginMethod) (resp response, err error) {
	// The logs attribute even a rejected login to its method and tenant.
	c.actAs(m.path)
	body, err := c.body(maxLoginBody, "role", "jwt", "role_id", "secret_id")
	if err != nil {
		return response{}, err
	}
	role := strings.ToLower(scalar(body["role"]))
	if m.Type == typeAppRole {
		role = strings.TrimSpace(scalar(body["role_id"]))
	}
	if err := c.h.Logins.Throttle(c.ctx, m.UUID, role); err != nil {
		return response{}, err
	}
	limited := m.Type == typeAppRole && c.h.Logins.Limited(c.ctx, m.UUID)
	if m.Type == typeAppRole {
		resp, err = c.loginWithAppRole(m, body, limited)
	} else {
		resp, err = c.loginWithJWT(m, body)
	}
	if err == nil {
		authn.Confirm(c.ctx)
	} else if fault.Is(err, fault.Unauthenticated) || fault.Is(err, fault.Invalid) {
		c.h.Logins.Failed(c.ctx, m.UUID, role)
		if c.h.Logins.Charge(c.ctx, m.UUID); limited { // the response must not tell whether the role ID exists
			err = logins.TooManyFailures()
		}
	}
	return resp, err
}

// loginWithAppRole logs in. limited is set if the address may be guessing role IDs. A role ID alone is then
// accepted only if the address has used it before.
func (c *authCall) loginWithAppRole(m *loginMethod, body params, limited bool) (resp response, err error) {
	var onlyID string
	err = c.change(func(d *logins.Draft) error {
		m, err := m.reload(d)
		if err != nil {
			return err
		}
		p, err := c.proveAppRole(d, m, body)
		if err != nil {
			return err
		}
		if onlyID = ""; !p.role.AppRole.BindSecretID {
			if onlyID = m.roleIDObject(p.role.AppRole.RoleID); limited && !c.h.Logins.Trusts(c.ctx, onlyID) {
				return refused("invalid role or secret ID")
			}
		}
		resp, err = c.issue(d, m, p)
		return err
	})
	if err == nil && onlyID != "" {
		c.h.Logins.Trust(c.ctx, c.realm, onlyID)
	}
	return resp, err
}

func (c *authCall) actAs(name string) {
	id := c.realm.Identity(name)
	c.author.Principal = access.Principal{Name: id.GetName(), Identity: id}
}

// loginWithJWT verifies a JWT, which can take a request to its issuer, before it changes the realm.
func (c *authCall) loginWithJWT(m *loginMethod, body params) (resp response, err error) {
	name, jwt := scalar(body["role"]), scalar(body["jwt"])
	if m.JWT != nil {
		name = cmp.Or(name, m.JWT.DefaultRole)
	}
	role, err := loadRole(c.realm, m, name)
	switch {
	case err != nil:
		return response{}, err
	case m.JWT == nil && m.Kubernetes == nil:
		return response{}, invalid("could not load configuration")
	case name == "":
		return response{}, invalid("missing role")
	case role == nil && m.JWT != nil:
		return response{}, invalid("role %.64q could not be found", redact.All(name))
	case role == nil:
		return response{}, invalid("invalid role name %.64q", redact.All(name))
	case jwt == "":
		return response{}, invalid("missing jwt")
	}
	c.actAs(m.path + "/" + role.name)
	prove := c.proveJWT
	if m.Kubernetes != nil {
		prove = c.proveKubernetes
	}
	p, err := prove(m, role, jwt)
	if err != nil {
		return response{}, err
	}
	err = c.change(func(d *logins.Draft) (err error) {
		for _, name := range []string{m.object(), m.roleObject(role.name)} {
			before, _ := c.realm.Get(name)
			if now, _ := d.Get(name); now.Revision != before.Revision {
				return fault.New(fault.Unavailable, "the login method changed during the login").WithHint("log in again")
			}
		}
		resp, err = c.issue(d, m, p)
		return err
	})
	return resp, err
}

// issue creates the token of a login.
func (c *authCall) issue(d *logins.Draft, m *loginMethod, p *proven) (response, error) {
	s := &p.role.Token
	details := &tokenDetails{
		Path: c.at, Method: m.path, Role: p.role.name, DisplayName: strings.ReplaceAll(m.path, "/", "-"), Metadata: p.metadata,
		ExplicitMaxTTL: s.ExplicitMaxTTL, Uses: s.Uses, Networks: s.Networks,
		Batch: m.TokenType == "batch" || m.TokenType != "service" && (s.Type == "batch" || s.Type == "default" && m.TokenType == "default-batch"),
	}
	details.setLifetimes(m, s)
	if details.Renewable = !details.Batch; len(p.networks) > 0 {
		details.Networks = p.networks
	}
	name := m.path + "/" + p.role.name
	if p.shown != "" {
		name, details.DisplayName = name+"/"+p.shown, details.DisplayName+"-"+p.shown
	}
	if !details.Networks.contains(c.address()) {
		return response{}, refused("source address %q unauthorized by the CIDR restrictions of the token", c.address())
	}
	if checkMetadata("", p.metadata) != nil || p.shown != "" && checkName("", p.shown) != nil {
		return response{}, refused("the user name or the metadata of the login is too long, or is not plain text")
	}
	now, secret := time.Now(), core.NewToken()
	expires := c.expiry(details, now, now, 0)
	login, err := json.Marshal(vaultpolicy.Login{Accessor: m.Accessor, Name: p.user, Metadata: p.metadata, Unsigned: m.Type == typeAppRole})
	if err != nil {
		return response{}, err
	}
	details.CreationTTL = until(expires, now)
	c.actAs(name)
	t, err := d.AddToken(secret, logins.Spec{
		Name: name, Expires: expires, Owner: m.object(), Grant: &pb.StoredGrant{Policies: s.granted(), Rules: login, Details: details.encode()},
	})
	if err != nil {
		return response{}, err
	}
	c.author.Principal.Credential.Accessor = t.Accessor
	return response{auth: c.describeAuth(t, details, secret, now)}, nil
}
