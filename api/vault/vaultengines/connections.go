package vaultengines

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/secrets/rotation"
)

const (
	// The fields of the secret of an admin or of a static role.
	userField, passwordField = "user", "password"

	defaultMaxOpen = 4
	// MaxOpen is the highest limit on the sessions of a connection.
	MaxOpen         = 256
	maxAllowedRoles = 1024
)

// Connection is a PostgreSQL server of a database mount, or a primary with its standbys.
type Connection struct {
	// URL is what the user has written, without a password. The fields up to Parameters come from it.
	URL       string        `json:"url"`
	Address   string        `json:"address"`
	Fallbacks []string      `json:"fallbacks,omitempty"`
	Database  string        `json:"database"`
	SSLMode   string        `json:"sslmode"`
	Timeout   time.Duration `json:"timeout,omitempty"`
	// Parameters has the form of rotation.ParametersField.
	Parameters string `json:"parameters,omitempty"`
	CA         string `json:"ca,omitempty"`
	User       string `json:"user"`
	// AllowedRoles has the roles that can use the connection. `*` matches any text.
	AllowedRoles []string `json:"allowed_roles"`
	// HashPasswords keeps passwords out of statements, and so out of the server's log.
	HashPasswords bool `json:"hash_passwords,omitempty"`
	// MaxOpen limits the sessions of each node, or is 0 for the default.
	MaxOpen int `json:"max_open,omitempty"`
	// Written has some parameters as the user has written them, because Terraform expects to read them back.
	Written map[string]json.RawMessage `json:"written,omitempty"`
	// RootStatements is only read back; see checkRootStatements.
	RootStatements []string `json:"root_statements,omitempty"`
	// TenantBound keeps the connection off loopback addresses.
	TenantBound bool `json:"tenant_bound,omitempty"`

	// Warnings has what SetURL and PutConnection have to tell the user.
	Warnings []string `json:"-"`
}

func connectionName(m *Mount, name string) string { return m.prefix("connection/") + name }

func (c *Connection) settings(role, admin string) *pb.PostgresRotation {
	settings := &pb.PostgresRotation{
		Address: c.Address, FallbackAddresses: c.Fallbacks, Database: cmp.Or(c.Database, c.User), Sslmode: c.SSLMode, Ca: c.CA,
		Role: role, AdminSecret: admin,
	}
	if c.Timeout != 0 {
		settings.ConnectTimeout = durationpb.New(c.Timeout)
	}
	return settings
}

// Hosts returns the addresses of all servers, with commas between them.
func (c *Connection) Hosts() string { return hostsOf(c.settings("", "")) }

func hostsOf(settings *pb.PostgresRotation) string {
	return strings.Join(secretspec.PostgresAddresses(settings), ",")
}

func (c *Connection) allows(role string) bool {
	return slices.ContainsFunc(c.AllowedRoles, func(pattern string) bool {
		matched, _ := path.Match(pattern, role) // an invalid pattern matches nothing
		return matched
	})
}

func (c *Connection) check() error {
	switch {
	case c.CA != "" && c.SSLMode != sslVerifyFull && c.SSLMode != sslVerifyCA:
		return fault.Field("tls_ca", "requires sslmode=verify-full or sslmode=verify-ca")
	case len(c.AllowedRoles) > maxAllowedRoles:
		return fault.Field("allowed_roles", "has more than %d roles", maxAllowedRoles)
	case c.User == "":
		return fault.Field("username", "is required")
	}
	return cmp.Or(
		valid.Text(urlField, c.URL, maxURL), valid.Line(urlField, c.Database, secretspec.MaxPostgresName),
		valid.Line("username", c.User, 2*secretspec.MaxPostgresName), valid.CA("tls_ca", &c.CA),
		checkRootStatements("root_rotation_statements", c.RootStatements, c.User),
	)
}

// Connection returns a connection, or nil if it does not exist.
func (s *Space) Connection(ctx context.Context, m *Mount, name string) (*Connection, error) {
	c, _, err := read[Connection](ctx, s, connectionName(m, name))
	return c, err
}

// Connections lists the names of the connections of a mount.
func (s *Space) Connections(ctx context.Context, m *Mount) ([]string, error) {
	return s.names(ctx, record.KindVaultEngine, connectionName(m, ""))
}

// PutConnection stores a connection. Without a password it keeps the stored one, which is never sent to
// another server or with less protection. If verify is set, it logs in first, and checks that a new address
// has the logins of the static roles. It replaces the sslmodes `prefer` and `allow` in c with what the server offers.
func (s *Space) PutConnection(ctx context.Context, m *Mount, name string, c *Connection, password string, verify bool) error {
	old, err := s.Connection(ctx, m, name)
	if err := cmp.Or(err, c.check()); err != nil {
		return err
	}
	sameServer := old != nil && c.Hosts() == old.Hosts() && c.User == old.User && c.CA == old.CA
	user, given := c.User, password != ""
	otherMode := c.chooseSSLMode(old, sameServer && (!given || !verify))
	stored, _ := s.storedAdmin(ctx, m, name) // a given password replaces one that cannot be read
	c.TenantBound = s.Author.TenantBound
	if !given {
		if !sameServer || c.SSLMode != old.SSLMode {
			return s.errPasswordRequired(m, name, old)
		}
		if stored, err = s.admin(ctx, m, name, c); err != nil {
			return err
		}
		c.TenantBound, otherMode, user, password = old.TenantBound, "", stored[userField], stored[passwordField]
	}
	admin := func() adminFields {
		return c.adminWith(user, password, nextPassword(stored, c.adminWith(user, password, "")))
	}
	if verify {
		var moving []string
		if old != nil && old.Hosts() != c.Hosts() {
			if moving, err = s.StaticRolesOf(ctx, m, name); err != nil {
				return err
			}
		}
		if err := s.verify(ctx, m, c, admin, otherMode, moving); err != nil {
			return err
		}
	}
	if given || c.Parameters != old.Parameters {
		if err := s.putAdmin(ctx, m, name, c.adminWith(user, password, ""), stored[passwordField]); err != nil {
			return err
		}
	}
	if err := s.change(ctx, m, func(t *txn) error { return t.put(connectionName(m, name), c) }); err != nil {
		return err
	}
	return s.moveStaticRoles(ctx, m, name, c)
}

func (s *Space) errPasswordRequired(m *Mount, name string, old *Connection) error {
	err := fault.Field("password", "is required for a new connection, and to change its address, username or TLS settings")
	if old == nil {
		return err
	}
	return err.WithHint("repeat the request with password; to get the stored one, also after rotate-root, run "+
		"`supercluster secret get %s --field password --tenant %s --namespace %s`", adminSecret(m, name), s.in.Tenant, s.in.Namespace)
}

// ResetConnection logs in as the admin. There is nothing to close first, because a session serves one request.
func (s *Space) ResetConnection(ctx context.Context, m *Mount, name string) error {
	return s.withSession(ctx, m, name, func(*rotation.Session) error { return nil })
}

// chooseSSLMode replaces sslPrefer and sslAllow with the mode to try first, and returns the one to try next, if any.
// If keep is set and the URL had the same mode before, the earlier choice stays.
func (c *Connection) chooseSSLMode(old *Connection, keep bool) (other string) {
	if c.SSLMode != sslPrefer && c.SSLMode != sslAllow {
		return ""
	}
	if keep {
		var before Connection
		if _, _, err := before.SetURL(old.URL); err == nil && before.SSLMode == c.SSLMode {
			c.SSLMode = old.SSLMode
			return ""
		}
	}
	if c.SSLMode == sslAllow {
		c.SSLMode = sslDisable
		return sslRequire
	}
	c.SSLMode = sslRequire
	return sslDisable
}

// verify logs in with the fields that admin returns for the settings of c, and changes to otherMode if the server needs that.
func (s *Space) verify(ctx context.Context, m *Mount, c *Connection, admin func() adminFields, otherMode string, moving []string) error {
	session, err := s.engines.rotation.OpenAdminSession(ctx, c.settings("", ""), c.TenantBound, admin())
	if otherMode == sslDisable && errors.Is(err, rotation.ErrNoTLS) || otherMode == sslRequire && errors.Is(err, rotation.ErrNoRule) {
		c.SSLMode = otherMode
		if otherMode == sslDisable {
			c.Warnings = append(c.Warnings, "The server does not offer TLS, so connections to it are not encrypted.")
		}
		return s.verify(ctx, m, c, admin, "", moving)
	}
	if e, ok := fault.As(err); ok {
		return fault.New(fault.Invalid, "error verifying connection: %s", e.Text())
	}
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	return s.checkMove(ctx, m, session, moving...)
}

// DeleteConnection removes a connection and its password, unless a lease still needs them.
func (s *Space) DeleteConnection(ctx context.Context, m *Mount, name string) error {
	c, err := s.Connection(ctx, m, name)
	if err != nil {
		return err
	}
	if c == nil { // an earlier attempt may have left the password
		return s.removeSecret(ctx, m, adminSecret(m, name), KeepOthers)
	}
	if err := cmp.Or(s.rejectLeases(ctx, m, name), s.rejectStaticRoles(ctx, m, name)); err != nil {
		return err
	}
	if err := s.discard(ctx, m, connectionName(m, name)); err != nil {
		return err
	}
	// No lease can be added now, but one may have been since the first check.
	ctx = context.WithoutCancel(ctx)
	if err := s.rejectLeases(ctx, m, name); err != nil {
		return cmp.Or(s.change(ctx, nil, func(t *txn) error { return t.put(connectionName(m, name), c) }), err)
	}
	return s.removeSecret(ctx, m, adminSecret(m, name), KeepOthers)
}

func (s *Space) rejectLeases(ctx context.Context, m *Mount, name string) error {
	for l, err := range s.leases(ctx, m.Path) {
		if err != nil {
			return err
		}
		if l.Connection == name {
			return fault.New(fault.Invalid, "the connection has leases, whose logins could not be dropped without it").
				WithHint("run `vault lease revoke -sync -prefix %screds/%s`", m.Path, l.Role)
		}
	}
	return nil
}

func (s *Space) existingConnection(ctx context.Context, m *Mount, name string) (*Connection, error) {
	c, err := s.Connection(ctx, m, name)
	if c == nil || err != nil {
		return nil, cmp.Or[error](err, fault.New(fault.Conflict, "the connection %q does not exist", name))
	}
	return c, nil
}

// connectionFor returns a connection that a role can use.
func (s *Space) connectionFor(ctx context.Context, m *Mount, name, role string) (*Connection, error) {
	switch c, err := s.Connection(ctx, m, name); {
	case err != nil:
		return nil, err
	case c == nil:
		return nil, fault.New(fault.Invalid, "the connection %.128q does not exist", name)
	case !c.allows(role):
		return nil, fault.New(fault.Invalid, "%q is not an allowed role", role).WithHint("add it to allowed_roles of %sconfig/%s", m.Path, name)
	default:
		return c, nil
	}
}

// withSession runs use as the admin of a connection.
func (s *Space) withSession(ctx context.Context, m *Mount, name string, use func(*rotation.Session) error) error {
	c, err := s.existingConnection(ctx, m, name)
	if err != nil {
		return err
	}
	release, err := s.engines.sessions.acquire(ctx, connectionName(m, name), cmp.Or(c.MaxOpen, defaultMaxOpen))
	if err != nil {
		return err
	}
	defer release()
	session, err := s.logIn(ctx, m, name, c)
	if err != nil {
		return err
	}
	defer session.Close(context.WithoutCancel(ctx))
	return use(session)
}

// sessionLimits counts the sessions of the connections that are in use.
type sessionLimits struct {
	mu   sync.Mutex
	used map[string]*sessionLimit
}

type sessionLimit struct {
	slots chan struct{}
	users int
}

func (l *sessionLimits) acquire(ctx context.Context, connection string, most int) (release func(), err error) {
	l.mu.Lock()
	if l.used == nil {
		l.used = map[string]*sessionLimit{}
	}
	limit := l.used[connection]
	if limit == nil {
		limit = &sessionLimit{slots: make(chan struct{}, most)}
		l.used[connection] = limit
	}
	limit.users++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if limit.users--; limit.users == 0 {
			delete(l.used, connection)
		}
	}
	select {
	case limit.slots <- struct{}{}:
		return func() {
			<-limit.slots
			leave()
		}, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}
