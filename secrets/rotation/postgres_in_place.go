package rotation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

func inPlace(m *pb.Secret) bool { return m.GetRotation().GetPostgres().GetInPlace() }

// passwordChanger installs a credential by changing the password of the role itself.
type passwordChanger struct{ *job }

// install does not log in with the new password. The previous one is gone by then, so nothing may keep the new
// one from being served.
func (j passwordChanger) install(ctx context.Context, a *attempt, current *pb.SecretValue) error {
	db := j.database
	return db.transact(ctx, func() error {
		// Under the lock, so that a former leader cannot replace the password of a later rotation.
		if err := j.inspect(ctx, func(d *store.Draft) error {
			if d.Secret.GetStatus().GetRotation().GetPending() != a.ID {
				return errSuperseded
			}
			return nil
		}); err != nil {
			return err
		}
		role, err := db.otherRole(ctx, db.role)
		if err != nil {
			return err
		}
		if err := db.setPassword(ctx, identifier(db.role), a.Fields[passwordField]); err != nil {
			return err
		}
		if !role.canLogIn {
			db.warn("role %q has NOLOGIN or CONNECTION LIMIT 0, so its password does not work", db.role)
		}
		if a.Overlap != nil && *a.Overlap > 0 {
			db.warn("the previous password of role %q has no overlap period, because the rotation is in place", db.role)
		}
		// Only the expiry that a rotation with logins has set is undone. Any other locks the account.
		isOurs := func(v *pb.SecretVersion) bool {
			return v.GetValidUntil() != nil && v.GetValidUntil().AsTime().Equal(role.until)
		}
		switch {
		case current.GetFields()[userField] != db.role && slices.ContainsFunc(j.began.GetStatus().GetVersions(), isOurs):
			db.warn("an earlier rotation has ended the password of role %q, so its VALID UNTIL is removed", db.role)
			return db.expire(ctx, role, time.Time{})
		case !role.until.IsZero():
			db.warn("role %q has VALID UNTIL %s, which also ends the new password", db.role, role.until.UTC().Format(time.RFC3339))
		}
		return nil
	})
}

// otherRole returns a role that must exist, and must not be the admin.
func (db *database) otherRole(ctx context.Context, name string) (account, error) {
	switch found, err := db.accounts(ctx, "rolname = "+literal(name)); {
	case err != nil:
		return account{}, err
	case len(found) == 0:
		return account{}, failed("PostgreSQL: role %q does not exist", name)
	case found[0].admin:
		return account{}, failed("PostgreSQL: the role is the admin, which would be locked out by a new password")
	default:
		return found[0], nil
	}
}

// setPassword changes the password of a role, which is given in SQL.
func (db *database) setPassword(ctx context.Context, role, password string) error {
	verifier, err := scramVerifier(password)
	if err != nil {
		return err
	}
	if err := db.exec(ctx, "ALTER ROLE "+role+" PASSWORD "+literal(verifier)); err != nil {
		return postgresFailure("change the password", err)
	}
	return nil
}

// endReplacedPasswords marks the versions that have an earlier password of the role as revoked.
func endReplacedPasswords(ctx context.Context, d *store.Draft) error {
	role, now := d.Secret.GetRotation().GetPostgres().GetRole(), d.Now.Truncate(time.Microsecond)
	for _, v := range d.Secret.GetStatus().GetVersions() {
		if v.GetRetired() || v.GetState() == secretspec.Destroyed {
			continue
		}
		switch value, err := d.Value(ctx, v.GetVersion()); {
		case fault.Is(err, fault.Corrupt): // a damaged version must not keep the new password from being served
		case err != nil:
			return err
		case cmp.Or(identity(d.Secret, v, value), role) == role:
			v.Retired, v.RevokedBy = true, secretspec.MethodPostgres
			v.ValidUntil = timestamppb.New(lifecycle.Earliest(v.GetValidUntil().AsTime(), now))
		}
	}
	return nil
}

// CheckPasswordChange fails unless the admin can change the password of a role.
func (s *Session) CheckPasswordChange(ctx context.Context, name string) error {
	return s.db.transact(ctx, func() error {
		if _, err := s.db.otherRole(ctx, name); err != nil {
			return err
		}
		if err := s.db.exec(ctx, "SAVEPOINT trial; ALTER ROLE "+identifier(name)+" PASSWORD NULL; ROLLBACK TO trial"); err != nil {
			return postgresFailure("change the password", err)
		}
		return nil
	})
}

// Expiry returns the VALID UNTIL of a role. It is zero if the role has none, or does not exist.
func (s *Session) Expiry(ctx context.Context, name string) (until time.Time, err error) {
	err = s.db.transact(ctx, func() error {
		found, err := s.db.accounts(ctx, "rolname = "+literal(name))
		if len(found) > 0 {
			until = found[0].until
		}
		return err
	})
	return until, err
}

// Unlocking selects the locks of an account that Unlock removes.
type Unlocking struct{ NoLogin, Expiry bool }

// Unlock gives a role LOGIN, or removes its VALID UNTIL.
func (s *Session) Unlock(ctx context.Context, name string, u Unlocking) error {
	statement := "ALTER ROLE " + identifier(name)
	if u.NoLogin {
		statement += " LOGIN"
	}
	if u.Expiry {
		statement += " VALID UNTIL 'infinity'"
	}
	if err := s.db.exec(ctx, statement); err != nil {
		return postgresFailure("unlock the role", err)
	}
	return nil
}

// Rejects reports whether the server of the session says that a password is wrong.
func (s *Session) Rejects(ctx context.Context, name, password string) bool {
	accepted, err := s.db.accepts(ctx, name, password)
	return !accepted && err == nil
}
