package vaultengines

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

const (
	// mountsActor is the author of the writes that only store the mount of a secret.
	mountsActor = "vault-mounts"
	levelPoll   = time.Second
	recordRetry = 10 * time.Second
)

// RecordMounts stores the mount in the secrets of release 0.4.0 that other regions copy, so that the copies learn it.
// Other secrets get it with their next write. It does so once in each term as the leader, and runs until ctx ends.
func (e *Engines) RecordMounts(ctx context.Context, leads func() (bool, <-chan struct{}), log *slog.Logger) error {
	leading.While(ctx, leads, func(ctx context.Context) {
		for !e.store.StoresMounts() {
			if !lifecycle.Sleep(ctx, levelPoll) {
				return
			}
		}
		for pause := levelPoll; ; pause = recordRetry {
			err := e.recordAll(ctx)
			if err == nil || !lifecycle.Sleep(ctx, pause) {
				return
			}
			log.Warn("cannot store the Vault mounts of replicated secrets; retrying", "error", err)
		}
	})
	return nil
}

func (e *Engines) recordAll(ctx context.Context) (failure error) {
	if err := e.store.CatchUp(ctx); err != nil {
		return err
	}
	v := e.store.Views().View()
	for tenant := range v.Tenants() {
		for ns := range v.Namespaces(tenant.GetName()) {
			s, err := e.Local(ctx, registry.NamespaceOf(tenant.GetName(), ns.GetName()))
			if err == nil && v.Hold(s.in) == 0 {
				err = s.recordMounts(ctx, "")
			}
			failure = cmp.Or(failure, err)
		}
	}
	return failure
}

// sharedMount returns the mount to store in a secret, given the result of mountOf. An imported secret stays free
// for the mount that it came from.
func sharedMount(secret *pb.Secret, mount string) string {
	if mount != "" || secretspec.ImportedFrom(secret) == secret.GetName() {
		return mount
	}
	return secretspec.SharedMount(secret.GetName())
}

var errGone = errors.New("the secret has been deleted, or has become a copy")

// recordMounts stores the mount in the secrets of a folder that other regions copy.
func (s *Space) recordMounts(ctx context.Context, folder string) (failure error) {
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
