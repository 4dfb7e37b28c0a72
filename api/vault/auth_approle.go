package vault

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"time"
	"uuid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// maxCredential limits a role ID and a secret ID.
const maxCredential = 4096

type appRole struct {
	// UUID separates the secret IDs of the role from those of all others.
	UUID         string   `json:"uuid"`
	RoleID       string   `json:"role_id"`
	BindSecretID bool     `json:"bind_secret_id"`
	Networks     networks `json:"networks,omitempty"`
	Uses         int64    `json:"uses,omitempty"`
	TTL          lifetime `json:"ttl,omitempty"`
	// Local is only reported: secret IDs never leave their region.
	Local bool `json:"local,omitempty"`
}

func (r *appRole) fields() fields {
	return fields{
		{"bind_secret_id", &r.BindSecretID},
		{"secret_id_bound_cidrs bound_cidr_list", &r.Networks},
		{"secret_id_num_uses", &r.Uses},
		{"secret_id_ttl", &r.TTL},
		{"local_secret_ids", &r.Local},
	}
}

func (r *appRole) check(s *tokenSettings) error {
	if !r.BindSecretID && len(r.Networks) == 0 && len(s.Networks) == 0 {
		return invalid("at least one constraint should be enabled on the role")
	}
	return nil
}

// roleIDObject names the object that holds the name of the role with an ID.
func (m *loginMethod) roleIDObject(id string) string {
	hash := sha256.Sum256([]byte(id))
	return m.owned() + "role-id/" + hex.EncodeToString(hash[:])
}

func setRoleID(d *logins.Draft, m *loginMethod, r *loginRole, id string) error {
	owner, err := logins.Load[string](d.Realm, m.roleIDObject(id))
	switch {
	case err != nil:
		return err
	case len(id) > maxCredential:
		return fault.Field("role_id", "exceeds %s", fault.Size(maxCredential))
	case owner != nil && *owner != r.name:
		return invalid("role_id already in use")
	case owner != nil:
		return nil
	}
	d.Remove(m.roleIDObject(r.AppRole.RoleID))
	r.AppRole.RoleID = id
	return d.Put(m.roleIDObject(id), r.name)
}

// A secret ID is stored as a token that cannot authenticate, so it has a hash, an expiry and the same sweep.

// secretIDDetails has the other attributes of a secret ID.
type secretIDDetails struct {
	// Uses is the number of remaining logins, or 0 without a limit.
	Uses          int64             `json:"uses,omitempty"`
	TTL           lifetime          `json:"ttl,omitempty"`
	Metadata      map[string]string `json:"metadata,omitempty"`
	Networks      networks          `json:"networks,omitempty"`
	TokenNetworks networks          `json:"token_networks,omitempty"`
}

// aliases starts the aliases of the role's secret IDs. The accessor follows.
func (r *appRole) aliases() string { return "secret-id/" + r.UUID + "/" }

// salted returns the text whose hash is stored for a secret ID.
func (r *appRole) salted(secretID string) string { return r.aliases() + secretID }

// appRoleParameters has the parameters of a role that have a path of their own.
var appRoleParameters = map[string]string{
	"policies": "token_policies", "period": "token_period", "token-ttl": "token_ttl", "token-max-ttl": "token_max_ttl",
	"token-num-uses": "token_num_uses", "token-bound-cidrs": "token_bound_cidrs", "bind-secret-id": "bind_secret_id",
	"secret-id-ttl": "secret_id_ttl", "secret-id-num-uses": "secret_id_num_uses", "secret-id-bound-cidrs": "secret_id_bound_cidrs",
	"role-id": "role_id",
}

// appRoleAction serves the paths below a role.
func (c *authCall) appRoleAction(m *loginMethod, name, path string) action {
	with := func(use func(*loginRole) (response, error)) func() (response, error) {
		return func() (response, error) {
			r, err := loadRole(c.realm, m, name)
			switch {
			case err != nil || r == nil && (c.capability == capRead || c.capability == capList):
				return notFound, err
			case r == nil:
				return response{}, fault.New(fault.NotFound, "role %.64q does not exist", name)
			}
			return use(r)
		}
	}
	if key, ok := appRoleParameters[path]; ok {
		by := operations{
			capRead: with(func(r *loginRole) (response, error) {
				return response{data: object{key: append(r.fields(), field{"role_id", &r.AppRole.RoleID}).show()[key]}}, nil
			}),
			capUpdate: with(func(*loginRole) (response, error) { return response{}, c.writeRoleParameter(m, name, key, path) }),
		}
		if key != "role_id" { // DELETE restores the default
			by[capDelete] = with(func(*loginRole) (response, error) {
				return response{}, c.changeRole(m, name, params{key: encodeDetails(newRole(m, name).fields().show()[key])})
			})
		}
		return action{by: by}
	}
	create := with(func(r *loginRole) (response, error) { return c.createSecretID(m, r, path == "custom-secret-id") })
	by, verb, _ := strings.Cut(path, "/")
	key := strings.ReplaceAll(by, "-", "_")
	switch {
	case path == "secret-id":
		return action{by: operations{capUpdate: create, capList: with(c.listSecretIDs)}}
	case path == "custom-secret-id":
		return action{by: operations{capUpdate: create}}
	case by != "secret-id" && by != "secret-id-accessor":
	case verb == "lookup":
		return action{reads: true, by: operations{capUpdate: with(func(r *loginRole) (response, error) { return c.lookupSecretID(r.AppRole, key) })}}
	case verb == "destroy":
		destroy := with(func(r *loginRole) (response, error) { return response{}, c.destroySecretID(r.AppRole, key) })
		return action{by: operations{capUpdate: destroy, capDelete: destroy}}
	}
	return action{}
}

func (c *authCall) writeRoleParameter(m *loginMethod, name, key, older string) error {
	body, err := c.body(smallBody, key, older)
	switch {
	case err != nil:
		return err
	case body.has(key):
		return c.changeRole(m, name, params{key: body[key]})
	case body.has(older):
		return c.changeRole(m, name, params{key: body[older]})
	}
	return invalid("missing %s", key)
}

// createSecretID is not reviewed, because the permission on its path is what lets a deployment tool hand out a
// role whose secrets it cannot read.
func (c *authCall) createSecretID(m *loginMethod, role *loginRole, custom bool) (response, error) {
	r, secretID := role.AppRole, uuid.NewV4().String()
	s := secretIDDetails{Uses: r.Uses, TTL: r.TTL}
	all := fields{{"metadata", &s.Metadata}, {"cidr_list", &s.Networks}, {"token_bound_cidrs", &s.TokenNetworks}, {"num_uses", &s.Uses}, {"ttl", &s.TTL}}
	if custom {
		secretID, all = "", append(all, field{"secret_id", &secretID})
	}
	_, err := c.readFields(all)
	switch {
	case err != nil:
		return response{}, err
	case !r.BindSecretID:
		return response{}, invalid("bind_secret_id is not set on the role")
	case secretID == "" || len(secretID) > maxCredential:
		return response{}, fault.Field("secret_id", "must have between 1 and %d bytes", maxCredential)
	case shortest(s.Uses, r.Uses) != s.Uses:
		return response{}, invalid("num_uses cannot be higher than the role's secret_id_num_uses")
	case shortest(s.TTL, r.TTL) != s.TTL:
		return response{}, invalid("ttl cannot be longer than the role's secret_id_ttl")
	case !r.Networks.includes(s.Networks) || !role.Token.Networks.includes(s.TokenNetworks):
		return response{}, invalid("the CIDR blocks of a secret ID must be a subset of those of its role")
	}
	spec, accessor := logins.Spec{Name: m.path + "/" + role.name + "/secret-id", Owner: m.roleObject(role.name)}, uuid.NewV4().String()
	if s.TTL = min(s.TTL, m.maxTTL()); s.TTL > 0 {
		spec.Expires = time.Now().Add(s.TTL.duration())
	}
	spec.Grant = &pb.StoredGrant{Alias: r.aliases() + accessor, Unusable: true, Details: encodeDetails(s)}
	err = c.change(func(d *logins.Draft) error {
		_, err := d.AddToken(r.salted(secretID), spec)
		return err
	})
	if fault.Is(err, fault.Exists) {
		err = invalid("SecretID is already registered")
	}
	return response{data: object{"secret_id": secretID, "secret_id_accessor": accessor, "secret_id_ttl": s.TTL, "secret_id_num_uses": s.Uses}}, err
}

func (c *authCall) listSecretIDs(r *loginRole) (response, error) {
	var keys []string
	for t := range c.realm.TokensWithPrefix(r.AppRole.aliases()) {
		keys = append(keys, strings.TrimPrefix(t.Alias(), r.AppRole.aliases()))
	}
	return listed(keys, nil)
}

// find returns a secret ID by the parameter secret_id or secret_id_accessor.
func (r *appRole) find(realm *logins.Realm, key, value string) (*rbac.Token, bool) {
	if key == "secret_id" {
		return realm.UnusableWith(r.salted(value))
	}
	return realm.Token(r.aliases() + value)
}

// required returns the one parameter of a request.
func (c *authCall) required(key string) (value string, err error) {
	if _, err = c.readFields(fields{{key, &value}}); err == nil && value == "" {
		err = invalid("missing %s", key)
	}
	return value, err
}

func (c *authCall) lookupSecretID(r *appRole, key string) (response, error) {
	value, err := c.required(key)
	t, found := r.find(c.realm, key, value)
	switch {
	case err != nil || !found && key == "secret_id":
		return response{}, err
	case !found:
		return response{status: http.StatusNotFound, data: object{"error": "failed to find accessor entry for secret_id_accessor"}}, nil
	}
	s, err := decodeDetails[secretIDDetails](t)
	if err != nil {
		return response{}, err
	}
	metadata := map[string]string{}
	maps.Copy(metadata, s.Metadata)
	return response{data: object{
		"secret_id_accessor": strings.TrimPrefix(t.Alias(), r.aliases()), "secret_id_num_uses": s.Uses, "secret_id_ttl": s.TTL, "metadata": metadata,
		"cidr_list": append([]string{}, s.Networks...), "token_bound_cidrs": append([]string{}, s.TokenNetworks...),
		"creation_time": timeText(t.GetCreated()), "last_updated_time": timeText(t.GetCreated()),
		"expiration_time": cmp.Or(timeText(t.GetExpires()), time.Time{}.Format(time.RFC3339)),
	}}, nil
}

func (c *authCall) destroySecretID(r *appRole, key string) error {
	value, err := c.required(key)
	if err != nil {
		return err
	}
	return c.change(func(d *logins.Draft) error {
		t, found := r.find(d.Realm, key, value)
		if !found { // a login ignores the spaces around a secret ID
			t, found = r.find(d.Realm, key, strings.TrimSpace(value))
		}
		if found {
			d.RemoveToken(t)
		} else if key != "secret_id" {
			return fault.New(fault.Invalid, "failed to find accessor entry for secret_id_accessor").
				WithHint("the role has no such secret ID; `vault list` on its path secret-id shows the accessors")
		}
		return nil
	})
}

// proveAppRole uses up one login of the secret ID, in the transaction that issues the token.
func (c *authCall) proveAppRole(d *logins.Draft, m *loginMethod, body params) (*proven, error) {
	id, wrong := strings.TrimSpace(scalar(body["role_id"])), refused("invalid role or secret ID")
	if id == "" {
		return nil, invalid("missing role_id")
	}
	name, err := logins.Load[string](d.Realm, m.roleIDObject(id))
	if name == nil {
		return nil, cmp.Or(err, wrong)
	}
	role, err := loadRole(d.Realm, m, *name)
	if role == nil || role.AppRole.RoleID != id {
		return nil, cmp.Or(err, wrong)
	}
	c.actAs(m.path + "/" + role.name)
	r, s := role.AppRole, &secretIDDetails{}
	if r.BindSecretID {
		t, found := r.find(d.Realm, "secret_id", strings.TrimSpace(scalar(body["secret_id"])))
		if !found {
			return nil, wrong
		}
		if s, err = useSecretID(d, t); err != nil {
			return nil, err
		}
	}
	// The role may have been restricted since the secret ID was created.
	if from := c.address(); !r.Networks.contains(from) || !s.Networks.contains(from) || !role.Token.Networks.includes(s.TokenNetworks) {
		return nil, refused("source address %q unauthorized by CIDR restrictions on the role or the secret ID", from)
	}
	p := &proven{role: role, user: r.RoleID, metadata: map[string]string{}, networks: s.TokenNetworks}
	maps.Copy(p.metadata, s.Metadata)
	p.metadata["role_name"] = role.name
	return p, nil
}

func useSecretID(d *logins.Draft, t *rbac.Token) (*secretIDDetails, error) {
	if err := d.CheckUsable(t); err != nil {
		return nil, err
	}
	s, err := decodeDetails[secretIDDetails](t)
	switch {
	case err != nil:
	case s.Uses == 0:
		d.Require(t)
	case s.Uses == 1:
		d.RemoveToken(t)
	default:
		s.Uses--
		_, err = d.ReplaceToken(t, func(stored *pb.StoredToken) { stored.Grant.Details = encodeDetails(s) })
	}
	return s, err
}

func encodeDetails(details any) []byte {
	text, _ := json.Marshal(details) // they have only strings, numbers and booleans
	return text
}

func decodeDetails[T any](t *rbac.Token) (*T, error) {
	details := new(T)
	if json.Unmarshal(t.GetGrant().GetDetails(), details) != nil {
		return nil, fault.New(fault.Corrupt, "cannot decode the token with the accessor %s", t.Accessor).WithHint("revoke it")
	}
	return details, nil
}
