package vaultengines

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

const (
	// The fields of the secret of an admin or of a static role.
	userField, passwordField = "user", "password"

	defaultMaxOpen = 4
	// MaxOpen is the highest limit on the sessions of a connection.
	MaxOpen         = 256
	maxAllowedRoles = 1024
)

// Connection is a PostgreSQL server of a database mount.
type Connection struct {
	// URL is what the user has written, without a password. Address, Database and SSLMode come from it.
	URL      string `json:"url"`
	Address  string `json:"address"`
	Database string `json:"database"`
	SSLMode  string `json:"sslmode"`
	CA       string `json:"ca,omitempty"`
	User     string `json:"user"`
	// AllowedRoles has the roles that can use the connection. `*` matches any text.
	AllowedRoles []string `json:"allowed_roles"`
	// HashPasswords keeps passwords out of statements, and so out of the server's log.
	HashPasswords bool `json:"hash_passwords,omitempty"`
	// MaxOpen limits the sessions of each node, or is 0 for the default.
	MaxOpen int `json:"max_open,omitempty"`
	// Written has some parameters as the user has written them, because Terraform expects to read them back.
	Written map[string]json.RawMessage `json:"written,omitempty"`
	// TenantBound keeps the connection off loopback addresses.
	TenantBound bool `json:"tenant_bound,omitempty"`
}

func connectionName(m *Mount, name string) string { return m.prefix("connection/") + name }

func adminSecret(m *Mount, connection string) string { return m.Folder + "config/" + connection }

func (c *Connection) settings(role, admin string) *pb.PostgresRotation {
	return &pb.PostgresRotation{Address: c.Address, Database: cmp.Or(c.Database, c.User), Sslmode: c.SSLMode, Ca: c.CA, Role: role, AdminSecret: admin}
}

func (c *Connection) allows(role string) bool {
	return slices.ContainsFunc(c.AllowedRoles, func(pattern string) bool {
		matched, _ := path.Match(pattern, role) // an invalid pattern matches nothing
		return matched
	})
}

func (c *Connection) check() error {
	if _, _, ok := secretspec.PostgresAddress(c.Address); !ok {
		return fault.Field(urlField, "must have one host, with an optional port")
	}
	switch {
	case c.CA != "" && c.SSLMode != "verify-full":
		return fault.Field("tls_ca", "requires sslmode=verify-full")
	case len(c.AllowedRoles) > maxAllowedRoles:
		return fault.Field("allowed_roles", "has more than %d roles", maxAllowedRoles)
	case c.User == "":
		return fault.Field("username", "is required")
	}
	return cmp.Or(
		valid.Line(urlField, c.URL, 2048), valid.Line(urlField, c.Database, secretspec.MaxPostgresName),
		valid.Line("username", c.User, 2*secretspec.MaxPostgresName), valid.CA("tls_ca", &c.CA),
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
// has the logins of the static roles. It replaces the sslmode `prefer` in c with what the server offers.
func (s *Space) PutConnection(ctx context.Context, m *Mount, name string, c *Connection, password string, verify bool) error {
	old, err := s.Connection(ctx, m, name)
	if err := cmp.Or(err, c.check()); err != nil {
		return err
	}
	fallBack, given := c.SSLMode == sslPrefer, password != ""
	sameServer := old != nil && c.Address == old.Address && c.User == old.User && c.CA == old.CA
	if fallBack {
		if c.SSLMode = "require"; sameServer && c.URL == old.URL && (!given || !verify) {
			c.SSLMode, fallBack = old.SSLMode, false
		}
	}
	if c.TenantBound = s.Author.TenantBound; !given {
		if !sameServer || c.SSLMode != old.SSLMode {
			return fault.Field("password", "is required for a new connection, and to change its address, username or TLS settings")
		}
		if _, password, err = s.admin(ctx, m, name, c); err != nil {
			return err
		}
		c.TenantBound, fallBack = old.TenantBound, false
	}
	if verify {
		var moving []string
		if old != nil && old.Address != c.Address {
			if moving, err = s.StaticRolesOf(ctx, m, name); err != nil {
				return err
			}
		}
		if err := s.verify(ctx, m, c, password, fallBack, moving); err != nil {
			return err
		}
	}
	if given {
		if err := s.updateSecret(ctx, m, adminSecret(m, name), func(d *store.Draft) error {
			_, err := d.Add(&pb.SecretValue{Fields: map[string]string{
				userField: c.User, passwordField: password, rotation.ServerField: rotation.Server(c.settings("", "")),
			}})
			return err
		}); err != nil {
			return err
		}
	}
	if err := s.change(ctx, m, func(t *txn) error { return t.put(connectionName(m, name), c) }); err != nil {
		return err
	}
	return s.moveStaticRoles(ctx, m, name, c)
}

func (s *Space) verify(ctx context.Context, m *Mount, c *Connection, password string, fallBack bool, moving []string) error {
	session, err := s.engines.rotation.OpenSession(ctx, c.settings("", ""), c.TenantBound, c.User, password)
	if fallBack && errors.Is(err, rotation.ErrNoTLS) {
		c.SSLMode = "disable"
		return s.verify(ctx, m, c, password, false, moving)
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

func (s *Space) admin(ctx context.Context, m *Mount, connection string, c *Connection) (user, password string, err error) {
	value, _, err := s.engines.store.Read(ctx, s.view(), s.secret(adminSecret(m, connection)), 0)
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.Conflict, "the secret %q, which has the password of the connection, has been deleted", adminSecret(m, connection)).
			WithHint("write the connection again, with its password")
	}
	if err := rotation.CheckServer(value.GetFields(), c.settings("", adminSecret(m, connection))); err != nil {
		return "", "", err
	}
	return value.GetFields()[userField], value.GetFields()[passwordField], err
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
	c, err := s.Connection(ctx, m, name)
	if c == nil || err != nil {
		return cmp.Or[error](err, fault.New(fault.Conflict, "the connection %q does not exist", name))
	}
	user, password, err := s.admin(ctx, m, name, c)
	if err != nil {
		return err
	}
	release, err := s.engines.sessions.acquire(ctx, connectionName(m, name), cmp.Or(c.MaxOpen, defaultMaxOpen))
	if err != nil {
		return err
	}
	defer release()
	session, err := s.engines.rotation.OpenSession(ctx, c.settings("", ""), c.TenantBound, user, password)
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
