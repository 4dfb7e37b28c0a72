package vaultengines

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// concurrentRemovals is the number of secrets that disabling a mount destroys at a time.
const concurrentRemovals = 32

// Others says what Disable does with the secrets in the folder of a mount that were not written through it.
type Others uint8

// The choices. KeepOthers and DestroyOthers require the permissions of ToAdopt, except that unrestricted grants
// allow DestroyOthers for a KV mount.
const (
	// RejectOthers leaves the mount enabled. Keeping those secrets would open them to policies for BuiltIn.
	RejectOthers Others = iota
	KeepOthers
	DestroyOthers
)

// Mark returns the message of the versions that are written through a mount. It is empty for a mount of the
// whole namespace, which destroys nothing.
func (m *Mount) Mark() string {
	if m.Folder == "" {
		return ""
	}
	return secretspec.MountMessage(m.Path)
}

// wrote reports whether all that a secret has was written through the mount.
func (m *Mount) wrote(secret *pb.Secret) bool {
	if store.Writable(secret) != nil {
		return false
	}
	if rotation := secret.GetRotation(); rotation != nil { // it adds versions without the mark
		return m.Type == Database && strings.HasPrefix(secret.GetName(), staticSecret(m, "")) &&
			strings.HasPrefix(rotation.GetPostgres().GetAdminSecret(), adminSecret(m, ""))
	}
	return !slices.ContainsFunc(secret.GetStatus().GetVersions(), func(v *pb.SecretVersion) bool { return v.GetMessage() != m.Mark() })
}

// eachSecret calls fn with the name of each secret of a mount, unless its folder is the whole namespace.
func (s *Space) eachSecret(ctx context.Context, m *Mount, fn func(name string) error) error {
	if m.Folder == "" {
		return nil
	}
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	for _, folder := range m.Folders() {
		for secret := range s.secretsOf(m, folder, "") {
			if err := cmp.Or(ctx.Err(), fn(secret.GetName())); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepsMount reports whether a secret is a copy that BuiltIn does not serve, even if this region lacks its mount.
func keepsMount(secret *pb.Secret) bool {
	return isCopy(secret) && cmp.Or(Table{}.mountOf(secret), BuiltIn) != BuiltIn
}

func (s *Space) rejectOthers(ctx context.Context, m *Mount) error {
	return s.eachSecret(ctx, m, func(name string) error {
		if secret, ok := s.view().Secret(s.in, name); !ok || m.wrote(secret.Message) || keepsMount(secret.Message) {
			return nil
		}
		hint := "run `vault delete sys/mounts/%s others=keep`, or the same with others=destroy"
		if m.Type == KV {
			hint += "; in a namespace with the setting unrestricted_vault_grants, this request destroys them, as in Vault"
		}
		return fault.New(fault.Invalid, "the folder %q has secrets that were not written through this mount", m.Folder).
			WithHint(hint, strings.TrimSuffix(m.Path, "/"))
	})
}

func (s *Space) destroySecrets(ctx context.Context, m *Mount, others Others) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrentRemovals)
	err := s.eachSecret(running, m, func(name string) error {
		group.Go(func() error { return s.releaseSecret(running, m, name, others) })
		return nil
	})
	if failure := group.Wait(); failure != nil {
		return failure
	}
	return err
}

// destroys reports whether a secret was written through the mount. With DestroyOthers, it is enough that it is not
// a read-only copy.
func (m *Mount) destroys(d *store.Draft, others Others) bool {
	return !d.Exists || m.wrote(d.Secret) || others == DestroyOthers && store.Writable(d.Secret) == nil
}

// removeSecret removes a secret if the mount destroys it.
func (s *Space) removeSecret(ctx context.Context, m *Mount, name string, others Others) error {
	if secret := s.findSecret(name); secret != nil && !s.Belongs(secret, m) {
		return nil
	}
	return s.editSecret(ctx, m, name, func(d *store.Draft) error {
		if m.destroys(d, others) {
			d.Secret = nil
		}
		return nil
	})
}

// releaseSecret is removeSecret for a mount that is being disabled. It gives a secret that stays to BuiltIn.
func (s *Space) releaseSecret(ctx context.Context, m *Mount, name string, others Others) error {
	return s.editSecret(ctx, m, name, func(d *store.Draft) error {
		if m.destroys(d, others) {
			d.Secret = nil
		} else if !isCopy(d.Secret) && secretspec.SpareMount(name) == "" {
			d.Secret.VaultMount = BuiltIn
		}
		return nil
	})
}

// updateSecret is editSecret for a secret that must not be a read-only copy.
func (s *Space) updateSecret(ctx context.Context, m *Mount, name string, edit func(*store.Draft) error) error {
	return s.editSecret(ctx, m, name, func(d *store.Draft) error {
		if err := store.Writable(d.Secret); err != nil {
			return err
		}
		return edit(d)
	})
}

func (s *Space) editSecret(ctx context.Context, m *Mount, name string, edit func(*store.Draft) error) error {
	write := s.Author.Write
	write.Writer.Message = m.Mark()
	change := store.Change{Ref: s.secret(name), Write: write, Propose: s.Author.Propose, Edit: edit}
	_, _, err := s.engines.store.Update(m.Through(ctx), change)
	return err
}
