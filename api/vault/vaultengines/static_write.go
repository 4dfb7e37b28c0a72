package vaultengines

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

// staticWrite is a request to store a static role.
type staticWrite struct {
	StaticRole
	space      *Space
	mount      *Mount
	name       string
	connection *Connection

	// inPlace is set if the role rotates the password of its user, instead of creating logins.
	inPlace bool
	created bool
}

// chooseMethod makes a new role rotate the password of its user, as in Vault.
// Logins that act as the user would keep working when its account is locked.
func (w *staticWrite) chooseMethod(ctx context.Context) error {
	w.inPlace = true
	return w.space.withSession(ctx, w.mount, w.Connection, func(s *rotation.Session) error { return s.CheckPasswordChange(ctx, w.User) })
}

// rotateFirst stores the role without a schedule, so that the leader does not rotate as well, and rotates it.
func (w *staticWrite) rotateFirst(ctx context.Context) error {
	if err := w.put(ctx, nil); err != nil {
		return err
	}
	err := w.space.rotate(ctx, w.mount, w.name, nil)
	ctx = context.WithoutCancel(ctx)
	switch {
	case err == nil:
		return nil
	case w.inPlace: // the secret may have the only password that works
		return cmp.Or(w.put(ctx, durationpb.New(w.Period)), withConsequence(err, "the static role is kept"))
	case w.created:
		return cmp.Or(w.space.removeSecret(ctx, w.mount, staticSecret(w.mount, w.name), DestroyOthers), err)
	}
	return err
}

// put stores the settings. An existing role keeps its method.
func (w *staticWrite) put(ctx context.Context, every *durationpb.Duration) error {
	return w.space.updateSecret(ctx, w.mount, staticSecret(w.mount, w.name), func(d *store.Draft) error {
		switch old := cmp.Or(d.Secret.GetRotation(), d.Secret.GetStatus().GetPausedRotation()).GetPostgres(); {
		case old == nil && d.Exists:
			return fault.New(fault.Invalid, "the secret %q exists, and is not a static role", d.Secret.GetName())
		case old != nil && old.GetRole() != w.User:
			return fault.Field("username", "cannot be changed")
		case old != nil:
			w.inPlace = old.GetInPlace()
		}
		settings := &pb.SecretRotation{Every: every, Postgres: w.connection.settings(w.User, adminSecret(w.mount, w.Connection))}
		settings.Postgres.InPlace = w.inPlace
		if !w.inPlace {
			settings.Overlap = durationpb.New(min(w.Period, secretspec.DefaultOverlap))
		}
		d.Secret.Rotation, d.Secret.Status.TenantBound, d.Secret.Status.PausedRotation = settings, w.connection.TenantBound, nil
		if w.created = !d.Exists; w.created && !w.inPlace {
			// A version for the role itself makes the first rotation end the password that it has now.
			if _, err := d.Add(&pb.SecretValue{Fields: map[string]string{userField: w.User}}); err != nil {
				return err
			}
		}
		return secretspec.Check(d.Secret)
	})
}
