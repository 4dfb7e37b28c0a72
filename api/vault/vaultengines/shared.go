package vaultengines

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// mountsActor is the author of the writes that only store the mount of a secret.
const mountsActor = "vault-mounts"

// sharedMount returns the mount to store in a secret, given the result of mountOf. An imported secret stays free
// for the mount that it came from.
func sharedMount(secret *pb.Secret, mount string) string {
	if mount != "" || secretspec.ImportedFrom(secret) == secret.GetName() {
		return mount
	}
	return secretspec.SharedMount(secret.GetName())
}

var errGone = errors.New("the secret has been deleted, or has become a copy")

// RecordMounts stores the mount in the secrets of a folder that other regions copy.
func (s *Space) RecordMounts(ctx context.Context, folder string) (failure error) {
	for secret := range s.view().SecretsUnder(s.in, folder) {
		m := secret.Message
		if len(m.GetRegions()) == 0 || isCopy(m) || sharedMount(m, s.mountOf(m)) == m.GetVaultMount() {
			continue
		}
		write := registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: mountsActor, Message: "store the Vault mount"}}
		_, _, err := s.engines.store.Update(ctx, store.Change{Ref: s.secret(m.GetName()), Write: write, Edit: func(d *store.Draft) error {
			if !d.Exists || isCopy(d.Secret) {
				return errGone
			}
			mount, err := s.engines.MountOf(ctx, s.in, d.Secret)
			d.Secret.VaultMount = sharedMount(d.Secret, mount.Path)
			return err
		}})
		if !errors.Is(err, errGone) {
			failure = cmp.Or(failure, err)
		}
	}
	return failure
}
