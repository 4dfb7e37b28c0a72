package vault

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

// tokenSettings describes the tokens that a role issues.
type tokenSettings struct {
	Policies        []string `json:"policies,omitempty"`
	NoDefaultPolicy bool     `json:"no_default_policy,omitempty"`
	TTL             lifetime `json:"ttl,omitempty"`
	MaxTTL          lifetime `json:"max_ttl,omitempty"`
	ExplicitMaxTTL  lifetime `json:"explicit_max_ttl,omitempty"`
	Period          lifetime `json:"period,omitempty"`
	Uses            int64    `json:"uses,omitempty"`
	Networks        networks `json:"networks,omitempty"`
	Type            string   `json:"type,omitempty"`
}

func (s *tokenSettings) fields() fields {
	return fields{
		{"token_policies policies", &s.Policies},
		{"token_no_default_policy", &s.NoDefaultPolicy},
		{"token_ttl ttl", &s.TTL},
		{"token_max_ttl max_ttl", &s.MaxTTL},
		{"token_explicit_max_ttl", &s.ExplicitMaxTTL},
		{"token_period period", &s.Period},
		{"token_num_uses num_uses", &s.Uses},
		{"token_bound_cidrs bound_cidrs", &s.Networks},
		{"token_type", &s.Type},
		{"alias_metadata", unset("there are no entities")},
	}
}

func (s *tokenSettings) normalize() (err error) {
	if s.Policies, err = cleanPolicies("token_policies", s.Policies); err != nil {
		return err
	}
	switch s.Type = cmp.Or(s.Type, "default"); {
	case slices.Contains(s.Policies, rootPolicy):
		return invalid("auth methods cannot create root tokens")
	case s.Type != "default" && s.Type != "service" && s.Type != "batch":
		return fault.Field("token_type", "must be default, service or batch")
	case s.Type == "batch" && (s.Period > 0 || s.Uses > 0):
		return invalid("'token_type' cannot be 'batch' when set to generate periodic tokens or tokens with a limited use count")
	case s.MaxTTL > 0 && s.TTL > s.MaxTTL:
		return invalid("'token_ttl' cannot be greater than 'token_max_ttl'")
	}
	return nil
}

// granted returns the policies of the tokens.
func (s *tokenSettings) granted() []string {
	if s.NoDefaultPolicy {
		return s.Policies
	}
	return slices.Compact(slices.Sorted(slices.Values(append([]string{defaultPolicy}, s.Policies...))))
}

// loginRole is the stored form of a role. It has the conditions of the type of its method.
type loginRole struct {
	name string

	Token      tokenSettings   `json:"token"`
	JWT        *jwtRole        `json:"jwt,omitempty"`
	Kubernetes *kubernetesRole `json:"kubernetes,omitempty"`
	AppRole    *appRole        `json:"approle,omitempty"`
}

// conditions is the part of a role that decides who can log in.
type conditions interface {
	fields() fields
	check(*tokenSettings) error
}

func newRole(m *loginMethod, name string) *loginRole {
	r := &loginRole{name: name}
	switch m.Type {
	case typeJWT:
		r.JWT = &jwtRole{}
	case typeKubernetes:
		r.Kubernetes = &kubernetesRole{}
	default:
		r.AppRole = &appRole{UUID: uuid.NewV4().String(), RoleID: uuid.NewV4().String(), BindSecretID: true}
	}
	return r
}

func (r *loginRole) conditions() conditions {
	switch {
	case r.JWT != nil:
		return r.JWT
	case r.Kubernetes != nil:
		return r.Kubernetes
	}
	return r.AppRole
}

func (r *loginRole) fields() fields { return append(r.Token.fields(), r.conditions().fields()...) }

func (m *loginMethod) roleObject(name string) string { return m.owned() + "role/" + name }

// loadRole returns nil if there is no such role.
func loadRole(realm *logins.Realm, m *loginMethod, name string) (*loginRole, error) {
	name = strings.ToLower(name)
	r, err := logins.Load[loginRole](realm, m.roleObject(name))
	if r != nil {
		r.name = name
	}
	return r, err
}

var roleName = lazy.Regexp(`^\w([\w.-]*\w)?$`)

// methodAction serves the paths below auth/ other than those of tokens and logins.
func (c *authCall) methodAction(path string) action {
	m, rest, err := findMethod(c.realm, path)
	if err != nil {
		fail := func() (response, error) { return response{}, err }
		return action{by: operations{c.capability: fail}}
	}
	given, below, _ := strings.Cut(strings.TrimPrefix(rest, "role/"), "/")
	switch name := strings.ToLower(given); {
	case m == nil:
	case rest == "config" && m.Type != typeAppRole:
		return action{by: operations{
			capRead:   func() (response, error) { return c.readMethodConfig(m), nil },
			capUpdate: func() (response, error) { return response{}, c.writeMethodConfig(m) },
		}}
	case rest == "tidy/secret-id" && m.Type == typeAppRole:
		return action{by: operations{capUpdate: c.tidy}}
	case rest == "role":
		list := func() (response, error) { return listed(slices.Collect(c.realm.Names(m.roleObject(""))), nil) }
		return action{by: operations{capList: list}}
	case !strings.HasPrefix(rest, "role/"):
	case below == "":
		return action{named: given, object: m.roleObject(name), by: operations{
			capRead:   func() (response, error) { return c.readRole(m, name) },
			capUpdate: func() (response, error) { return response{}, c.writeRole(m, name) },
			capDelete: func() (response, error) { return response{}, c.deleteRole(m, name) },
		}}
	case m.Type == typeAppRole:
		a := c.appRoleAction(m, name, below)
		a.named = given
		return a
	}
	return action{}
}

func (c *authCall) readMethodConfig(m *loginMethod) response {
	switch {
	case m.JWT != nil:
		return response{data: m.JWT.fields().show()}
	case m.Kubernetes != nil:
		data := m.Kubernetes.fields().show()
		data["token_reviewer_jwt_set"] = c.realm.HasSecret(m.object())
		return response{data: data}
	}
	return notFound
}

// writeMethodConfig replaces the configuration. Whoever chooses the issuer can log in with every role.
func (c *authCall) writeMethodConfig(m *loginMethod) (err error) {
	var next loginMethod
	var secret string
	if m.Type == typeJWT {
		next.JWT, err = c.readJWTConfig()
	} else {
		next.Kubernetes, secret, err = c.readKubernetesConfig()
	}
	if err != nil {
		return err
	}
	return c.change(func(d *logins.Draft) error {
		m, err := m.reload(d)
		if err != nil {
			return err
		}
		if err := c.reviewRoles(d.Realm, m); err != nil {
			return mentionSetting(d.Realm, err)
		}
		m.JWT, m.Kubernetes = next.JWT, next.Kubernetes
		return cmp.Or(d.Put(m.object(), m), d.PutSecret(m.object(), secret))
	})
}

// reviewRoles is reviewRole for all roles of a method. Policies allow no more together than each does alone, so
// a combination is compiled only if the caller cannot grant one of its policies alone.
func (c *authCall) reviewRoles(realm *logins.Realm, m *loginMethod) error {
	if c.mayGrantAll(realm) {
		return nil
	}
	grantable, reviewed, budget := map[string]bool{}, map[string]bool{}, logins.MaxBytes
	exceeds := func(policy string) bool {
		if _, known := grantable[policy]; !known {
			grantable[policy] = c.reviewPolicies(realm, "a role", []string{policy}) == nil
		}
		return !grantable[policy]
	}
	for name := range realm.Names(m.roleObject("")) {
		r, err := loadRole(realm, m, name)
		if err := cmp.Or(err, c.ctx.Err()); err != nil {
			return err
		}
		policies := r.Token.granted()
		combination := strings.Join(policies, "\n")
		if reviewed[combination] || !slices.ContainsFunc(policies, exceeds) {
			continue
		}
		reviewed[combination] = true
		for _, policy := range policies {
			stored, _ := realm.Get(policyPrefix + policy)
			budget -= len(stored.Value)
		}
		if budget < 0 {
			return fault.Deny(c.author.Principal.Name, "too many roles have policies that allow more than the caller has").
				WithHint("ask an administrator of the namespace to make the change")
		}
		if err := c.reviewRole(realm, r); err != nil {
			return err
		}
	}
	return nil
}

func (c *authCall) reviewRole(realm *logins.Realm, r *loginRole) error {
	if realm.UnrestrictedGrants() {
		return nil
	}
	return c.reviewPolicies(realm, fmt.Sprintf("role %q", r.name), r.Token.granted())
}

func (c *authCall) readRole(m *loginMethod, name string) (response, error) {
	r, err := loadRole(c.realm, m, name)
	if r == nil {
		return notFound, err
	}
	return response{data: r.fields().show()}, nil
}

// writeRole changes the parameters that are present, and keeps the others.
func (c *authCall) writeRole(m *loginMethod, name string) error {
	if len(name) > maxName || !roleName().MatchString(name) {
		return fault.Field("name", "must consist of at most %d letters, digits and the characters _ - and .", maxName)
	}
	known := append(newRole(m, name).fields().names(), "name", "role_name")
	if m.Type == typeAppRole {
		known = append(known, "role_id")
	}
	body, err := c.body(smallBody, known...)
	if err != nil {
		return err
	}
	return c.changeRole(m, name, body)
}

func (c *authCall) changeRole(m *loginMethod, name string, body params) error {
	_, existed := c.realm.Get(m.roleObject(name))
	return c.change(func(d *logins.Draft) error {
		r, err := loadRole(d.Realm, m, name)
		_, gone := m.reload(d)
		if err := cmp.Or(gone, err); err != nil {
			return err
		}
		if existed != (r != nil) { // the request would need the other of create and update
			return fault.New(fault.Unavailable, "role %q was created or deleted concurrently", name).WithHint("repeat the request")
		}
		r = cmp.Or(r, newRole(m, name))
		if err := cmp.Or(r.fields().read(body), r.Token.normalize(), r.conditions().check(&r.Token)); err != nil {
			return err
		}
		if err := c.reviewRole(d.Realm, r); err != nil {
			return mentionSetting(d.Realm, err)
		}
		if r.AppRole != nil {
			if err := setRoleID(d, m, r, cmp.Or(scalar(body["role_id"]), r.AppRole.RoleID)); err != nil {
				return err
			}
		}
		return d.Put(m.roleObject(name), r)
	})
}

// deleteRole ends the secret IDs of a role. Its tokens stay valid, but cannot be renewed.
func (c *authCall) deleteRole(m *loginMethod, name string) error {
	return c.change(func(d *logins.Draft) error {
		if r, _ := loadRole(d.Realm, m, name); r != nil && r.AppRole != nil { // a damaged role can be deleted too
			d.Remove(m.roleIDObject(r.AppRole.RoleID))
		}
		d.Remove(m.roleObject(name))
		return nil
	})
}
