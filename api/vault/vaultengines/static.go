package vaultengines

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

const minRotationPeriod = 5 * time.Second

// StaticRole is a secret with PostgreSQL rotation, named FOLDER/static-creds/NAME.
type StaticRole struct {
	// Connection is empty if the admin of the secret is not that of a connection.
	Connection string
	// User is the PostgreSQL role whose password is rotated, or as which the logins act.
	User   string
	Period time.Duration
	// Rotated is the time of the last rotation. It is ignored in a write.
	Rotated time.Time
	// InPlace is set unless each rotation creates a login. It is ignored in a write.
	InPlace bool
	// Statements replaces what RotationStatements returns, unless it is nil. It is only for a write.
	Statements *[]string
}

func statementsName(m *Mount, name string) string { return m.prefix("static/") + name }

// RotationStatements returns the statements that a static role was written with; see parseRotationStatements.
func (s *Space) RotationStatements(ctx context.Context, m *Mount, name string) ([]string, error) {
	statements, _, err := read[[]string](ctx, s, statementsName(m, name))
	return *cmp.Or(statements, new([]string)), err
}

func (s *Space) putRotationStatements(ctx context.Context, m *Mount, name string, statements []string) error {
	if len(statements) == 0 {
		return s.discard(ctx, nil, statementsName(m, name)) // the mount may be being disabled
	}
	return s.change(ctx, m, func(t *txn) error { return t.put(statementsName(m, name), statements) })
}

func staticSecret(m *Mount, name string) string { return m.Folder + "static-creds/" + name }

// StaticRole returns a static role, or nil if it does not exist.
func (s *Space) StaticRole(m *Mount, name string) *StaticRole {
	if s.missing != nil {
		return nil
	}
	secret, ok := s.view().Secret(s.in, staticSecret(m, name))
	if !ok || secret.Message.GetRotation().GetPostgres() == nil {
		return nil
	}
	settings, status := secret.Message.GetRotation(), secret.Message.GetStatus()
	r := &StaticRole{
		User: settings.GetPostgres().GetRole(), Period: settings.GetEvery().AsDuration(), Rotated: cmp.Or(status.GetRotation().GetLast(), status.GetCreated()).AsTime(),
		InPlace: settings.GetPostgres().GetInPlace(),
	}
	if connection, ok := strings.CutPrefix(settings.GetPostgres().GetAdminSecret(), adminSecret(m, "")); ok {
		r.Connection = connection
	}
	return r
}

// StaticRoles lists the names of the static roles of a mount.
func (s *Space) StaticRoles(ctx context.Context, m *Mount) (roles []string, err error) {
	names, err := s.names(ctx, record.KindSecret, staticSecret(m, ""))
	for _, name := range names {
		if s.StaticRole(m, name) != nil {
			roles = append(roles, name)
		}
	}
	return roles, err
}

// PutStaticRole stores a static role. A new one is rotated at once. If that fails, it is kept only
// if the password of its user may have changed.
func (s *Space) PutStaticRole(ctx context.Context, m *Mount, name string, r StaticRole) error {
	if r.Period < minRotationPeriod {
		return fault.Field("rotation_period", "must be at least %v", minRotationPeriod)
	}
	statements := *cmp.Or(r.Statements, new([]string))
	c, err := s.connectionFor(ctx, m, r.Connection, name)
	_, badStatements := parseRotationStatements("rotation_statements", statements, r.User)
	if err := cmp.Or(badStatements, err); err != nil {
		return err
	}
	if r.User == "" || r.User == c.User {
		return fault.Field("username", "must be an existing role other than that of the connection")
	}
	if err := s.checkNewConnection(ctx, m, name, r.Connection, c); err != nil {
		return err
	}
	w := &staticWrite{StaticRole: r, space: s, mount: m, name: name, connection: c}
	if !s.HasSecret(staticSecret(m, name)) {
		if err := w.chooseMethod(ctx); err != nil {
			return err
		}
	}
	old := s.StaticRole(m, name)
	if old == nil || old.Period == 0 {
		if err := w.rotateFirst(ctx); err != nil {
			return err
		}
	}
	if err := w.put(ctx, durationpb.New(r.Period)); err != nil || old != nil && r.Statements == nil {
		return err
	}
	if err := s.putRotationStatements(ctx, m, name, statements); err != nil || old != nil {
		return err
	}
	return withConsequence(s.unlockUser(ctx, m, name), "the static role is kept")
}

// unlockUser applies what the statements of a static role do besides changing the password. It follows the rotation,
// so that the previous password never works again.
func (s *Space) unlockUser(ctx context.Context, m *Mount, name string) error {
	r := s.StaticRole(m, name)
	statements, err := s.RotationStatements(ctx, m, name)
	if err != nil || r == nil || !r.InPlace {
		return err
	}
	u, err := parseRotationStatements("rotation_statements", statements, r.User)
	if err != nil || u == (rotation.Unlocking{}) {
		return err
	}
	return s.withSession(ctx, m, r.Connection, func(session *rotation.Session) error { return session.Unlock(ctx, r.User, u) })
}

// StaticRolesOf lists the names of the static roles that use a connection.
func (s *Space) StaticRolesOf(ctx context.Context, m *Mount, connection string) ([]string, error) {
	names, err := s.StaticRoles(ctx, m)
	return slices.DeleteFunc(names, func(name string) bool {
		r := s.StaticRole(m, name)
		return r == nil || r.Connection != connection
	}), err
}

// checkNewConnection is checkMove for a static role that is written with a connection.
func (s *Space) checkNewConnection(ctx context.Context, m *Mount, name, connection string, c *Connection) error {
	if old := s.ownStaticSecret(m, name).GetRotation().GetPostgres(); old == nil || hostsOf(old) == c.Hosts() {
		return nil
	}
	return s.withSession(ctx, m, connection, func(session *rotation.Session) error { return s.checkMove(ctx, m, session, name) })
}

// checkMove fails unless the server of a session has the current logins of some static roles. Otherwise, it is another
// server, and nothing would end the logins on the previous one. Dropping them here would let a wrong address lock out all clients.
func (s *Space) checkMove(ctx context.Context, m *Mount, session *rotation.Session, names ...string) error {
	for _, name := range names {
		value, _, err := s.engines.store.Read(ctx, s.view(), s.secret(staticSecret(m, name)), 0)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
		if value.GetFields()[passwordField] == "" { // it has no login
			continue
		}
		switch found, err := session.HasLogin(ctx, value.GetFields()[userField]); {
		case err != nil:
			return err
		case !found, s.inPlace(m, name) && session.Rejects(ctx, value.GetFields()[userField], value.GetFields()[passwordField]):
			return fault.New(fault.Invalid, "the new server does not have the login of the static role %q, which would stay valid on the previous server", name).
				WithHint("run `vault delete %sstatic-roles/%s` first, and create the role again afterwards; "+
					"if the previous server is gone, write its connection with the new address and verify_connection=false", m.Path, name)
		}
	}
	return nil
}

// moveStaticRoles gives the static roles of a connection its new server.
func (s *Space) moveStaticRoles(ctx context.Context, m *Mount, connection string, c *Connection) error {
	names, err := s.StaticRolesOf(ctx, m, connection)
	for _, name := range names {
		err = cmp.Or(err, s.updateSecret(ctx, m, staticSecret(m, name), func(d *store.Draft) error {
			if old := d.Secret.GetRotation().GetPostgres(); old != nil {
				d.Secret.Rotation.Postgres, d.Secret.Status.TenantBound = c.settings(old.GetRole(), old.GetAdminSecret()), c.TenantBound
				d.Secret.Rotation.Postgres.InPlace = old.GetInPlace()
			} else if !d.Exists {
				d.Secret = nil
			}
			return nil
		}))
	}
	return err
}

// DeleteStaticRole drops the logins of a static role, and removes it. If that fails, the role stays. As in Vault, the password
// of its user stays valid. The logins of a secret that was not written through the mount are left alone.
func (s *Space) DeleteStaticRole(ctx context.Context, m *Mount, name string) error {
	r := s.StaticRole(m, name)
	if r == nil {
		return nil
	}
	remove := func() error {
		if err := s.removeSecret(ctx, m, staticSecret(m, name), DestroyOthers); err != nil {
			return err
		}
		return s.putRotationStatements(ctx, m, name, nil)
	}
	secret := s.ownStaticSecret(m, name)
	if secret == nil {
		return remove()
	}
	if err := s.handOverPassword(ctx, secret); err != nil {
		return withConsequence(err, "the static role %q stays, because another role of its user could not take over the password", name)
	}
	mayBeLogin := func(v *pb.SecretVersion) bool {
		return !v.GetRetired() && v.GetVersion() != secret.GetStatus().GetVersion()
	}
	if r.InPlace && !slices.ContainsFunc(secret.GetStatus().GetVersions(), mayBeLogin) && s.hasOwnPassword(ctx, m, name) {
		return remove()
	}
	removed := false
	err := s.withSession(ctx, m, r.Connection, func(session *rotation.Session) error {
		drop := session.DropSecretLogins
		if err := drop(ctx, s.tenantUID, s.in.Namespace, secret); err != nil {
			return err
		}
		if err := remove(); err != nil {
			return err
		}
		removed = true
		// A rotation may have finished meanwhile.
		return cmp.Or(drop(ctx, s.tenantUID, s.in.Namespace, secret), s.handOverExpiry(ctx, m, session, secret))
	})
	if removed || !fault.Is(err, fault.Conflict) {
		return err
	}
	return withConsequence(err, "the static role %q stays; if its database is gone for good, destroy the secret %q", name, secret.GetName())
}

// hasOwnPassword reports whether a static role serves the password of its user.
func (s *Space) hasOwnPassword(ctx context.Context, m *Mount, name string) bool {
	r, user, _, err := s.StaticLogin(ctx, m, name)
	return err == nil && user == r.User
}

// ownStaticSecret returns the secret of a static role, or nil unless it was written through the mount.
func (s *Space) ownStaticSecret(m *Mount, name string) *pb.Secret {
	if secret, ok := s.view().Secret(s.in, staticSecret(m, name)); ok && m.wrote(secret.Message) {
		return secret.Message
	}
	return nil
}

// inPlace reports whether a static role rotates the password of its user.
func (s *Space) inPlace(m *Mount, name string) bool {
	secret, ok := s.view().Secret(s.in, staticSecret(m, name))
	return ok && secret.Message.GetRotation().GetPostgres().GetInPlace()
}

// rejectStaticRoles fails if a connection is needed to drop the logins of a static role.
func (s *Space) rejectStaticRoles(ctx context.Context, m *Mount, connection string) error {
	names, err := s.StaticRolesOf(ctx, m, connection)
	for _, name := range names {
		if s.ownStaticSecret(m, name) != nil {
			return fault.New(fault.Invalid, "the connection has static roles, whose logins could not be dropped without it").
				WithHint("run `vault delete %sstatic-roles/%s`", m.Path, name)
		}
	}
	return err
}

// StaticSecretAt returns the name of the secret of the static role with the path MOUNT/static-creds/NAME, if there is one.
func (s *Space) StaticSecretAt(path string) (secret string, ok bool) {
	m, rest := s.Find(path)
	name, ok := strings.CutPrefix(rest, "static-creds/")
	if m == nil || m.Type != Database || !ok || !s.HasSecret(staticSecret(m, name)) {
		return "", false
	}
	return staticSecret(m, name), s.Belongs(s.findSecret(staticSecret(m, name)), m)
}

// IsStaticRole reports whether a record has the name of the secret of a static role.
func IsStaticRole(key record.Key) bool {
	return key.Kind == record.KindSecret && strings.Contains(key.Name, "/static-creds/")
}

// RotateStaticRole creates a new password or login, and ends the earlier ones at once.
func (s *Space) RotateStaticRole(ctx context.Context, m *Mount, name string) error {
	if s.StaticRole(m, name) == nil {
		return errNoRole(name)
	}
	if err := s.rotate(ctx, m, name, new(time.Duration(0))); err != nil {
		return err
	}
	if err := s.engines.store.CatchUp(ctx); err != nil { // this node must not serve the previous password to the caller
		return err
	}
	return s.unlockUser(ctx, m, name)
}

// rotate leaves its warnings to the log, because they would change the status of the response from 204 to 200.
func (s *Space) rotate(ctx context.Context, m *Mount, name string, overlap *time.Duration) error {
	_, err := s.engines.rotation.Rotate(ctx, rotation.Request{
		Tenant: s.in.Tenant, Namespace: s.in.Namespace, Name: staticSecret(m, name), Overlap: overlap, Actor: s.Author.Writer.Actor,
	})
	return err
}

// StaticLogin returns a static role with its current login.
func (s *Space) StaticLogin(ctx context.Context, m *Mount, name string) (r *StaticRole, user, password string, err error) {
	if r = s.StaticRole(m, name); r == nil {
		return nil, "", "", errNoRole(name)
	}
	value, _, err := s.engines.store.Read(ctx, s.view(), s.secret(staticSecret(m, name)), 0)
	user, password = value.GetFields()[userField], value.GetFields()[passwordField]
	if err == nil && password == "" || fault.Is(err, fault.NotFound) && s.inPlace(m, name) {
		err = fault.New(fault.Conflict, "the static role has not been rotated yet").WithHint("write it again")
	}
	return r, user, password, err
}

func errNoRole(name string) error { return fault.New(fault.Invalid, "unknown role: %s", name) }
