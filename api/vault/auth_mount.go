package vault

import (
	"cmp"
	"slices"
	"strings"
	"uuid"

	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/region/record"
)

const (
	methodPrefix = "auth/"
	maxMethods   = 256
	// standardTTL is the default and the maximum lifetime of a token unless its login method sets others: 32 days.
	standardTTL lifetime = 768 * 60 * 60

	typeToken      = "token"
	typeJWT        = "jwt"
	typeKubernetes = "kubernetes"
	typeAppRole    = "approle"
)

// loginMethod is the stored form of a mount below auth/. Its tokens end with it.
type loginMethod struct {
	path string

	Type        string   `json:"type"`
	Accessor    string   `json:"accessor"`
	UUID        string   `json:"uuid"`
	Description string   `json:"description,omitempty"`
	Local       bool     `json:"local,omitempty"`
	DefaultTTL  lifetime `json:"default_ttl,omitempty"`
	MaxTTL      lifetime `json:"max_ttl,omitempty"`
	Visibility  string   `json:"visibility,omitempty"`
	TokenType   string   `json:"token_type,omitempty"`

	JWT        *jwtConfig        `json:"jwt,omitempty"`
	Kubernetes *kubernetesConfig `json:"kubernetes,omitempty"`
}

func (m *loginMethod) object() string { return methodPrefix + m.path }

// owned starts the names of the other objects of the method.
func (m *loginMethod) owned() string { return "of/" + m.UUID + "/" }

func (m *loginMethod) maxTTL() lifetime { return cmp.Or(m.MaxTTL, standardTTL) }

func (m *loginMethod) defaultTTL() lifetime {
	return min(cmp.Or(m.DefaultTTL, standardTTL), m.maxTTL())
}

func (m *loginMethod) tuning() fields {
	const headers, audit unset = "no header reaches a login method", "the audit log has no bodies"
	return fields{
		{"description", &m.Description},
		{"default_lease_ttl", &m.DefaultTTL},
		{"max_lease_ttl", &m.MaxTTL},
		{"listing_visibility", &m.Visibility},
		{"token_type", &m.TokenType},
		{"audit_non_hmac_request_keys", audit},
		{"audit_non_hmac_response_keys", audit},
		{"passthrough_request_headers", headers},
		{"allowed_response_headers", headers},
		{"force_no_cache", unset("there is no cache to disable")},
		{"user_lockout_config", unset("failed logins are limited by address")},
		{"plugin_version", unset("there are no plugins")},
		{"plugin_name", unset("there are no plugins")},
		{"options", unset("login methods have no options")},
	}
}

func (m *loginMethod) check() error {
	switch {
	case m.DefaultTTL > m.maxTTL():
		return invalid("default_lease_ttl cannot be greater than max_lease_ttl")
	case !slices.Contains([]string{"", "hidden", "unauth"}, m.Visibility):
		return fault.Field("listing_visibility", "must be hidden or unauth")
	case !slices.Contains([]string{"", "default-service", "default-batch", "service", "batch"}, m.TokenType):
		return fault.Field("token_type", "must be default-service, default-batch, service or batch")
	case len(m.Description) > maxMetadata:
		return fault.Field("description", "exceeds %s", fault.Size(maxMetadata))
	}
	return nil
}

func (m *loginMethod) config() object {
	config := object{"default_lease_ttl": m.DefaultTTL, "max_lease_ttl": m.MaxTTL, "force_no_cache": false, "token_type": cmp.Or(m.TokenType, "default-service")}
	if m.Visibility != "" {
		config["listing_visibility"] = m.Visibility
	}
	return config
}

func (m *loginMethod) describe() object {
	return object{
		"type": m.Type, "accessor": m.Accessor, "uuid": m.UUID, "description": m.Description, "config": m.config(),
		"local": m.Local, "seal_wrap": false, "external_entropy_access": false, "options": nil,
	}
}

// loadMethod returns the method at a path, or nil.
func loadMethod(r *logins.Realm, path string) (*loginMethod, error) {
	m, err := logins.Load[loginMethod](r, methodPrefix+path)
	if m == nil && err == nil && path == typeToken {
		m = &loginMethod{Type: typeToken, Accessor: "auth_token", Description: "token based credentials"}
	}
	if m != nil {
		m.path = path
	}
	return m, err
}

// findMethod returns the method that a path below auth/ belongs to, or nil, and the rest of the path.
func findMethod(r *logins.Realm, path string) (m *loginMethod, rest string, err error) {
	for i, char := range (path + "/")[:min(len(path), maxName)+1] {
		if char != '/' {
			continue
		}
		if m, err = loadMethod(r, path[:i]); m != nil || err != nil {
			return m, path[min(i+1, len(path)):], err
		}
	}
	return nil, "", nil
}

// reload returns the method as a draft has it.
func (m *loginMethod) reload(d *logins.Draft) (*loginMethod, error) {
	now, err := loadMethod(d.Realm, m.path)
	if err == nil && (now == nil || now.UUID != m.UUID) {
		err = invalid("the login method at %s/ was disabled", m.path)
	}
	return now, err
}

// mountAction serves sys/auth, and sys/mounts/auth, which does not require sudo.
func (c *authCall) mountAction(path string, direct bool) action {
	if path == "" {
		return action{by: operations{capRead: c.listMethods}}
	}
	tuned, isTune := strings.CutSuffix(path, "/tune")
	existing := func(use func(*loginMethod) (response, error)) func() (response, error) {
		return func() (response, error) {
			m, err := loadMethod(c.realm, tuned)
			switch {
			case err != nil:
				return response{}, err
			case m == nil && direct:
				return response{}, invalid("No auth engine at %.200s/", tuned)
			case m == nil:
				return response{}, invalid("No secret engine mount at auth/%.200s/", tuned)
			}
			return use(m)
		}
	}
	if isTune {
		return action{sudo: direct, by: operations{capUpdate: existing(c.tuneMethod), capRead: existing(func(m *loginMethod) (response, error) {
			data := m.config()
			data["default_lease_ttl"], data["max_lease_ttl"], data["description"] = m.defaultTTL(), m.maxTTL(), m.Description
			return response{inline: data}, nil
		})}}
	}
	by := operations{capRead: existing(func(m *loginMethod) (response, error) { return response{inline: m.describe()}, nil })}
	if direct {
		by[capUpdate] = func() (response, error) { return response{}, c.enableMethod(path) }
		by[capDelete] = func() (response, error) { return response{}, c.disableMethod(path) }
	}
	return action{sudo: direct, by: by}
}

func (c *authCall) listMethods() (response, error) {
	data := object{}
	for _, path := range append(slices.Collect(c.realm.Names(methodPrefix)), typeToken) {
		m, err := loadMethod(c.realm, path)
		if err != nil {
			return response{}, err
		}
		data[path+"/"] = m.describe()
	}
	return response{inline: data}, nil
}

var (
	methodPath     = lazy.Regexp(`^\w[\w.@-]*(/\w[\w.@-]*)*$`)
	methodAccessor = lazy.Regexp(`^auth_[\w-]{1,64}$`)
)

func (c *authCall) enableMethod(path string) error {
	m := &loginMethod{path: path, UUID: uuid.NewV4().String()}
	var config params
	var from string
	// Vault has neither accessor nor move_from. With them, an import keeps the templates of policies valid, and follows a move.
	if _, err := c.readFields(fields{
		{"type", &m.Type},
		{"description", &m.Description},
		{"local", &m.Local},
		{"config", &config},
		{"accessor", &m.Accessor},
		{"move_from", &from},
		{"seal_wrap", unset("there is no seal wrapping")},
		{"external_entropy_access", unset("there is no external entropy")},
		{"options", unset("login methods have no options")},
		{"plugin_name", unset("there are no plugins")},
		{"plugin_version", unset("there are no plugins")},
	}); err != nil {
		return err
	}
	warnUnknown(c.request, config, m.tuning().names()...)
	if isNull(config["description"]) {
		delete(config, "description")
	}
	if err := cmp.Or(m.tuning().read(config), m.check(), checkName("path", path)); err != nil {
		return err
	}
	switch {
	case m.Type != typeJWT && m.Type != typeKubernetes && m.Type != typeAppRole:
		return fault.New(fault.Unsupported, "the auth method %.32q is not supported by SuperCluster's Vault API", m.Type).
			WithHint("use jwt, kubernetes or approle; people can sign in with `supercluster login`")
	case !methodPath().MatchString(path):
		return fault.Field("path", "must consist of letters, digits and the characters _ - . @ and /")
	case m.Accessor == "":
		m.Accessor = "auth_" + m.Type + "_" + m.UUID[:8]
	case !methodAccessor().MatchString(m.Accessor):
		return fault.Field("accessor", "must be auth_ and at most 64 letters, digits and the characters _ and -")
	case !isRoot(&c.author.Principal, c.realm): // it could revive the templates for a method that was disabled
		return fault.Deny(c.author.Principal.Name, "only root can choose an accessor")
	}
	return c.change(func(d *logins.Draft) error {
		m, err := m.replacing(d, from)
		if err != nil {
			return err
		}
		paths := slices.DeleteFunc(append(slices.Collect(d.Names(methodPrefix)), typeToken), func(other string) bool { return other == from })
		for _, other := range paths {
			if strings.HasPrefix(other+"/", path+"/") || strings.HasPrefix(path+"/", other+"/") {
				return invalid("path is already in use at %s/", other)
			}
			if existing, _ := loadMethod(d.Realm, other); existing != nil && existing.Accessor == m.Accessor {
				return invalid("the accessor is already in use at %s/", other)
			}
		}
		if len(paths) > maxMethods {
			return invalid("a namespace can have at most %d login methods", maxMethods)
		}
		return d.Put(m.object(), m)
	})
}

func (c *authCall) tuneMethod(m *loginMethod) (response, error) {
	body, err := c.body(smallBody, m.tuning().names()...)
	if err != nil {
		return response{}, err
	}
	for key, raw := range body {
		switch text := scalar(raw); { // clients send what they do not change as empty
		case text == "" && (key != "description" || isNull(raw)):
			delete(body, key)
		case text == "system" && strings.HasSuffix(key, "_ttl"):
			body[key] = []byte("0")
		}
	}
	return response{}, c.change(func(d *logins.Draft) error {
		m, err := m.reload(d)
		if err != nil {
			return err
		}
		return cmp.Or(m.tuning().read(body), m.check(), d.Put(m.object(), m))
	})
}

// disableMethod removes a method after its roles, which may not fit into one transaction.
func (c *authCall) disableMethod(path string) (err error) {
	if path == typeToken {
		return invalid("token credential backend cannot be disabled")
	}
	for more := true; more && err == nil; {
		err = c.change(func(d *logins.Draft) error {
			more = false
			if m, _ := loadMethod(d.Realm, path); m != nil { // a damaged method can be disabled too
				names := slices.Collect(d.Names(m.owned()))
				for _, name := range names[:min(len(names), record.MaxOps/2)] {
					d.Remove(m.owned() + name)
				}
				more = len(names) > record.MaxOps/2
			}
			if !more {
				d.Remove(methodPrefix + path)
			}
			return nil
		})
	}
	return err
}
