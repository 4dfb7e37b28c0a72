package secrets

import (
	"context"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/registry"
	"supercluster/registry/access"
)

// MountSecrets enables a KV mount of the Vault API for a folder, unless that mount exists.
func (s *Service) MountSecrets(ctx context.Context, req *pb.MountSecretsRequest) (*pb.MountSecretsResponse, error) {
	c, in := core.CallFrom(ctx), registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	m := vaultengines.Mount{
		Path: vaultengines.AsFolder(req.GetName()), Type: vaultengines.KV, Version: int(req.GetVersion()),
		Folder: vaultengines.AsFolder(req.GetFolder()),
	}
	enable := core.On(access.VerbUse, access.KindVaultPath, in.Tenant, in.Namespace, access.VaultName("update", "sys/mounts/"+strings.TrimSuffix(m.Path, "/")))
	if err := c.DecideAll(append([]access.Request{enable}, vaultengines.ToAdopt(in, m.Folder)...)); err != nil {
		return nil, err
	}
	if _, err := s.Core.Writes.Recall(ctx, in.Tenant, req.GetOptions()); err != nil { // a mount that exists needs no write
		return nil, err
	}
	space, err := s.Engines.Latest(ctx, in)
	if err != nil {
		return nil, err
	}
	if old, _ := space.Find(m.Path); old != nil && isSameMount(old, &m) {
		return &pb.MountSecretsResponse{Header: &pb.WriteHeader{Revision: s.Core.Reads.Begin().At().Data}}, nil
	}
	space.Author = vaultengines.Author{
		Write: s.Core.Writes.Of(ctx, c.Caller, req.GetOptions()), Propose: s.Core.Writes.Propose, Decide: c.DecideAll,
	}
	if err := space.Enable(ctx, m, true); err != nil {
		return nil, err
	}
	return &pb.MountSecretsResponse{Header: &pb.WriteHeader{Revision: space.Revision}, Created: true}, nil
}

func isSameMount(old, m *vaultengines.Mount) bool {
	sameFolder := old.Folder == m.Folder || old.Displaced() && m.Folder == m.Path || m.Displaced() && old.Folder == m.Path
	return old.Path == m.Path && old.Version == m.Version && old.Type == m.Type && sameFolder && !old.Disabling
}
