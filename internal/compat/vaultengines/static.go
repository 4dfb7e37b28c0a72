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
	"supercluster/registry/secretspec"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

const minRotationPeriod = 5 * time.Second

// StaticRole is a secret with PostgreSQL rotation, named FOLDER/static-creds/NAME.
type StaticRole struct {
	// Connection is empty if the admin of the secret is not that of a connection.
	Connection string
	// User is the PostgreSQL role as which the logins act.
	User   string
	Period time.Duration
	// Rotated is the time of the last rotation. It is ignored in a write.
	Rotated time.Time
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

// PutStaticRole stores a static role. A new one is rotated at once, and is not kept if that fails.
func (s *Space) PutStaticRole(ctx context.Context, m *Mount, name string, r StaticRole) error {
	if r.Period < minRotationPeriod {
		return fault.Field("rotation_period", "must be at least %v", minRotationPeriod)
	}
	c, err := s.connectionFor(ctx, m, r.Connection, name)
	if err != nil {
		return err
	}
	if r.User == "" || r.User == c.User {
		return fault.Field("username", "must be an existing role other than that of the connection")
	}
	if err := s.checkNewConnection(ctx, m, name, r.Connection, c); err != nil {
		return err
	}
	created := false
	put := func(every *durationpb.Duration) error {
		return s.updateSecret(ctx, m, staticSecret(m, name), func(d *store.Draft) error {
			switch old := cmp.Or(d.Secret.GetRotation(), d.Secret.GetStatus().GetPausedRotation()).GetPostgres(); {
			case old == nil && d.Exists:
				return fault.New(fault.Invalid, "the secret %q exists, and is not a static role", d.Secret.GetName())
			case old != nil && old.GetRole() != r.User:
				return fault.Field("username", "cannot be changed")
			}
			d.Secret.Rotation = &pb.SecretRotation{
				Every: every, Overlap: durationpb.New(min(r.Period, secretspec.DefaultOverlap)), Postgres: c.settings(r.User, adminSecret(m, r.Connection)),
			}
			d.Secret.Status.TenantBound, d.Secret.Status.PausedRotation = c.TenantBound, nil
			if created = !d.Exists; created {
				// A version for the role itself makes the first rotation end the password that it has now.
				if _, err := d.Add(&pb.SecretValue{Fields: map[string]string{userField: r.User}}); err != nil {
					return err
				}
			}
			return secretspec.Check(d.Secret)
		})
	}
	if old := s.StaticRole(m, name); old == nil || old.Period == 0 {
		// The schedule is set afterwards, so that the leader does not rotate as well.
		if err := put(nil); err != nil {
			return err
		}
		if err := s.rotate(ctx, m, name, nil); err != nil && created {
			return cmp.Or(s.removeSecret(context.WithoutCancel(ctx), m, staticSecret(m, name), DestroyOthers), err)
		} else if err != nil {
			return err
		}
	}
	return put(durationpb.New(r.Period))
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
	if old := s.ownStaticSecret(m, name).GetRotation().GetPostgres(); old == nil || old.GetAddress() == c.Address {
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
		case !found:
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
			} else if !d.Exists {
				d.Secret = nil
			}
			return nil
		}))
	}
	return err
}

// DeleteStaticRole drops the logins of a static role, and removes it. If a login cannot be dropped, the role stays.
// The logins of a secret that was not written through the mount are left alone.
func (s *Space) DeleteStaticRole(ctx context.Context, m *Mount, name string) error {
	r := s.StaticRole(m, name)
	if r == nil {
		return nil
	}
	remove := func() error { return s.removeSecret(ctx, m, staticSecret(m, name), DestroyOthers) }
	secret := s.ownStaticSecret(m, name)
	if secret == nil {
		return remove()
	}
	removed := false
	err := s.withSession(ctx, m, r.Connection, func(session *rotation.Session) error {
		if err := session.DropSecretLogins(ctx, s.tenantUID, s.in.Namespace, secret); err != nil {
			return err
		}
		if err := remove(); err != nil {
			return err
		}
		removed = true
		return session.DropSecretLogins(ctx, s.tenantUID, s.in.Namespace, secret) // a rotation may have finished meanwhile
	})
	if removed || !fault.Is(err, fault.Conflict) {
		return err
	}
	return withConsequence(err, "the static role %q stays; if its database is gone for good, destroy the secret %q", name, secret.GetName())
}

// ownStaticSecret returns the secret of a static role, or nil unless it was written through the mount.
func (s *Space) ownStaticSecret(m *Mount, name string) *pb.Secret {
	if secret, ok := s.view().Secret(s.in, staticSecret(m, name)); ok && m.wrote(secret.Message) {
		return secret.Message
	}
	return nil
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

// IsStaticRole reports whether a record has the name of the secret of a static role.
func IsStaticRole(key record.Key) bool {
	return key.Kind == record.KindSecret && strings.Contains(key.Name, "/static-creds/")
}

// RotateStaticRole creates a new login, and ends the earlier ones at once.
func (s *Space) RotateStaticRole(ctx context.Context, m *Mount, name string) error {
	if s.StaticRole(m, name) == nil {
		return errNoRole(name)
	}
	return s.rotate(ctx, m, name, new(time.Duration(0)))
}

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
	if user, password = value.GetFields()[userField], value.GetFields()[passwordField]; err == nil && password == "" {
		err = fault.New(fault.Conflict, "the static role has not been rotated yet").WithHint("write it again")
	}
	return r, user, password, err
}

func errNoRole(name string) error { return fault.New(fault.Invalid, "unknown role: %s", name) }
