package vaultengines

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

// adminFields is the value of the secret that has the admin of a connection.
type adminFields = map[string]string

func adminSecret(m *Mount, connection string) string { return m.Folder + "config/" + connection }

// adminWith returns the fields for an admin of a connection. next is the password of an unfinished change, or empty.
func (c *Connection) adminWith(user, password, next string) adminFields {
	fields := adminFields{
		userField: user, passwordField: password, rotation.NextPasswordField: next,
		rotation.ServerField: rotation.Server(c.settings("", "")), rotation.ParametersField: c.Parameters,
	}
	maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
	return fields
}

// storedAdmin returns the fields of a connection's secret, whichever servers they are for.
func (s *Space) storedAdmin(ctx context.Context, m *Mount, connection string) (adminFields, error) {
	value, _, err := s.engines.store.Read(ctx, s.view(), s.secret(adminSecret(m, connection)), 0)
	if fault.Is(err, fault.NotFound) {
		err = fault.New(fault.Conflict, "the secret %q, which has the password of the connection, has been deleted",
			adminSecret(m, connection)).
			WithHint("write the connection again, with its password")
	}
	return value.GetFields(), err
}

// admin returns the stored admin of a connection, provided that it is for the servers of c.
func (s *Space) admin(ctx context.Context, m *Mount, connection string, c *Connection) (adminFields, error) {
	stored, err := s.storedAdmin(ctx, m, connection)
	if err := cmp.Or(err, rotation.CheckServer(stored, c.settings("", adminSecret(m, connection)))); err != nil {
		return nil, err
	}
	return c.adminWith(stored[userField], stored[passwordField], stored[rotation.NextPasswordField]), nil
}

// logIn opens a session as the admin of a connection.
func (s *Space) logIn(ctx context.Context, m *Mount, connection string, c *Connection) (session *rotation.Session, failure error) {
	var tried adminFields
	for range 2 { // RotateRoot may have changed the password since this node read it
		admin, err := s.admin(ctx, m, connection, c)
		if err != nil || maps.Equal(admin, tried) {
			return nil, cmp.Or(failure, err)
		}
		session, failure = s.engines.rotation.OpenAdminSession(ctx, c.settings("", ""), c.TenantBound, admin)
		tried = admin
		if failure == nil || s.engines.store.CatchUp(ctx) != nil {
			break
		}
	}
	return session, failure
}

// editAdmin lets edit change the fields of a connection's secret, which are empty if it has no readable version.
func (s *Space) editAdmin(ctx context.Context, m *Mount, connection string, edit func(adminFields) error) error {
	return s.updateSecret(ctx, m, adminSecret(m, connection), func(d *store.Draft) error {
		current, err := d.Current(ctx)
		if err != nil && !fault.Is(err, fault.NotFound) && !fault.Is(err, fault.Corrupt) {
			return err
		}
		fields := adminFields{}
		maps.Copy(fields, current.GetFields())
		if err := edit(fields); err != nil || maps.Equal(fields, current.GetFields()) {
			return err
		}
		_, err = d.Add(&pb.SecretValue{Fields: fields})
		return err
	})
}

var errAdminChanged = fault.New(fault.Conflict, "the admin of the connection has changed during the request").WithHint("retry")

// putAdmin stores the admin that a request has verified. seen is the stored password before the verification.
func (s *Space) putAdmin(ctx context.Context, m *Mount, connection string, admin adminFields, seen string) error {
	return s.editAdmin(ctx, m, connection, func(fields adminFields) error {
		if stored := fields[passwordField]; stored != seen && stored != admin[passwordField] {
			return errAdminChanged
		}
		next := nextPassword(fields, admin)
		clear(fields)
		maps.Copy(fields, admin)
		if next != "" {
			fields[rotation.NextPasswordField] = next
		}
		return nil
	})
}

// nextPassword returns the password of an unfinished change, if a written admin is the one that it would replace.
func nextPassword(stored, written adminFields) string {
	for _, field := range []string{userField, passwordField, rotation.ServerField} {
		if stored[field] != written[field] {
			return ""
		}
	}
	return stored[rotation.NextPasswordField]
}

// RotateRoot gives the admin of a connection a random password. The new password is stored beside the old one before
// PostgreSQL gets it, and replaces the old one only after a login with it. Until then, sessions try both.
func (s *Space) RotateRoot(ctx context.Context, m *Mount, name string) error {
	c, err := s.existingConnection(ctx, m, name)
	if err != nil {
		return err
	}
	var staged adminFields
	stage := func(user, used string) (string, error) {
		fresh := rand.Text()
		err := s.editAdmin(ctx, m, name, func(fields adminFields) error {
			if fields[passwordField] == "" || fields[userField] != user || rotation.CheckServer(fields, c.settings("", "")) != nil {
				return errAdminChanged
			}
			staged = fields
			switch fields[rotation.NextPasswordField] {
			case used: // an unfinished change has taken effect
				fields[passwordField], fields[rotation.NextPasswordField] = used, fresh
			case "":
				fields[rotation.NextPasswordField] = fresh
			default: // an unfinished change may still take effect, so it is repeated
			}
			return nil
		})
		return staged[rotation.NextPasswordField], err
	}
	var password string
	if err := s.withSession(ctx, m, name, func(session *rotation.Session) (err error) {
		password, err = session.ChangeOwnPassword(ctx, stage)
		return err
	}); err != nil && staged != nil {
		return withConsequence(err, "the connection keeps the old and the new password, and uses the one that works; repeat the request")
	} else if err != nil {
		return err
	}
	return s.editAdmin(context.WithoutCancel(ctx), m, name, func(fields adminFields) error {
		switch next := fields[rotation.NextPasswordField]; {
		case next == password, next == "" && nextPassword(staged, fields) != "": // a write of the secret may have dropped it
			fields[passwordField] = password
			delete(fields, rotation.NextPasswordField)
		case fields[userField] != staged[userField] || fields[rotation.ServerField] != staged[rotation.ServerField]:
			return fault.New(fault.Conflict, "the password has changed, but so has the admin of the connection").
				WithHint("the new password is the field %s of an earlier version of the secret %q",
					rotation.NextPasswordField, adminSecret(m, name))
		}
		return nil // otherwise another request has finished the change
	})
}
