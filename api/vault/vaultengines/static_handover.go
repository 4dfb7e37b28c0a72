package vaultengines

import (
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/secretspec"
)

// A static role is renamed or moved by creating a second one for its user, and then deleting it. The second one inherits the password.

// heir is a static role with the user of one that is being deleted.
type heir struct {
	mount  *Mount
	name   string
	secret *pb.Secret
}

func sameUser(a, b *pb.PostgresRotation) bool {
	return a.GetRole() == b.GetRole() && slices.ContainsFunc(secretspec.PostgresAddresses(a), func(address string) bool {
		return slices.Contains(secretspec.PostgresAddresses(b), address)
	})
}

func rotated(secret *pb.Secret) time.Time { return secret.GetStatus().GetRotation().GetLast().AsTime() }

// findHeir returns another static role that rotates the password of the same user, in any mount, or nil.
func (s *Space) findHeir(ctx context.Context, secret *pb.Secret) (found *heir, err error) {
	for _, other := range s.Mounts {
		if other.Type != Database || other.Disabling {
			continue
		}
		names, err := s.StaticRoles(ctx, other)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			h := &heir{other, name, s.ownStaticSecret(other, name)}
			settings := h.secret.GetRotation().GetPostgres()
			isOther := settings.GetInPlace() && h.secret.GetName() != secret.GetName() && sameUser(settings, secret.GetRotation().GetPostgres())
			if isOther && (found == nil || rotated(h.secret).After(rotated(found.secret))) {
				found = h
			}
		}
	}
	return found, nil
}

// handOverPassword rotates another static role of the user if a secret has replaced its password.
func (s *Space) handOverPassword(ctx context.Context, secret *pb.Secret) error {
	if !secret.GetRotation().GetPostgres().GetInPlace() {
		return nil
	}
	h, err := s.findHeir(ctx, secret)
	if h == nil || rotated(h.secret).After(rotated(secret)) {
		return err
	}
	if err := s.rotate(ctx, h.mount, h.name, new(time.Duration(0))); err != nil {
		return err
	}
	return s.engines.store.CatchUp(ctx)
}
