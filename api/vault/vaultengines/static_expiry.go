package vaultengines

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/rotation"
)

// A static role with logins ends the password of its user through VALID UNTIL, which would also end those of a later role
// that rotates in place. That time is recognized to the microsecond. Any other is a lock that an administrator has set.

// expiryName is that of the record of the VALID UNTIL that a deleted role has given to a user.
func expiryName(m *Mount, user string) string { return m.prefix("expiry/") + fmt.Sprintf("%x", user) }

func hasSetExpiry(secret *pb.Secret, until time.Time) bool {
	return !secret.GetRotation().GetPostgres().GetInPlace() &&
		slices.ContainsFunc(secret.GetStatus().GetVersions(), func(v *pb.SecretVersion) bool {
			return v.GetValidUntil() != nil && v.GetValidUntil().AsTime().Equal(until)
		})
}

// handOverExpiry runs after a role is deleted. It frees the user for the role that succeeds it, or records the expiry for a later one.
func (s *Space) handOverExpiry(ctx context.Context, m *Mount, session *rotation.Session, secret *pb.Secret) error {
	user := secret.GetRotation().GetPostgres().GetRole()
	until, err := session.Expiry(ctx, user)
	if err != nil || !hasSetExpiry(secret, until) {
		return err
	}
	h, err := s.findHeir(ctx, secret)
	if h != nil && s.hasOwnPassword(ctx, h.mount, h.name) {
		return session.Unlock(ctx, user, rotation.Unlocking{Expiry: true})
	}
	// This fails if the mount is being disabled. A later role then gets a warning.
	_ = s.change(ctx, m, func(t *txn) error { return t.put(expiryName(m, user), until) })
	return err
}

// InheritUser removes the VALID UNTIL that an earlier role has given to the user of a new one, which has replaced the password.
// It returns a warning if another VALID UNTIL has passed.
func (s *Space) InheritUser(ctx context.Context, m *Mount, name string) (warning string, err error) {
	if err := s.engines.store.CatchUp(ctx); err != nil {
		return "", withConsequence(err, "the static role is kept")
	}
	r := s.StaticRole(m, name)
	if r == nil || !r.InPlace {
		return "", nil
	}
	err = s.withSession(ctx, m, r.Connection, func(session *rotation.Session) error {
		until, err := session.Expiry(ctx, r.User)
		if err != nil || until.IsZero() {
			return err
		}
		switch ours, err := s.isOwnExpiry(ctx, m, s.ownStaticSecret(m, name).GetRotation().GetPostgres(), until); {
		case err != nil:
			return err
		case ours:
			return cmp.Or(session.Unlock(ctx, r.User, rotation.Unlocking{Expiry: true}), s.discard(ctx, m, expiryName(m, r.User)))
		case until.Before(time.Now()):
			warning = fmt.Sprintf(`The password does not work, because the user has VALID UNTIL %s. Unless the account is meant to be locked, `+
				`run: ALTER ROLE "%s" VALID UNTIL 'infinity'`, until.UTC().Format(time.RFC3339), strings.ReplaceAll(r.User, `"`, `""`))
		}
		return nil
	})
	return warning, withConsequence(err, "the static role is kept")
}

func (s *Space) isOwnExpiry(ctx context.Context, m *Mount, user *pb.PostgresRotation, until time.Time) (bool, error) {
	recorded, _, err := read[time.Time](ctx, s, expiryName(m, user.GetRole()))
	if err != nil || recorded != nil && recorded.Equal(until) {
		return err == nil, err
	}
	for _, other := range s.Mounts {
		if other.Type != Database {
			continue
		}
		names, err := s.StaticRoles(ctx, other)
		if err != nil {
			return false, err
		}
		for _, name := range names {
			if secret := s.ownStaticSecret(other, name); hasSetExpiry(secret, until) && sameUser(secret.GetRotation().GetPostgres(), user) {
				return true, nil
			}
		}
	}
	return false, nil
}
