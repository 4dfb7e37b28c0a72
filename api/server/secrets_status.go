package server

import (
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
)

// secretsStatus reports the secrets that this node cannot decrypt. It names records of all tenants,
// so it is nil for a caller who may not list them.
func (k clusterService) secretsStatus(ctx context.Context) *pb.SecretsStatus {
	if !access.Decide(core.CallFrom(ctx).Principal, access.Request{Verb: access.VerbList, Kind: access.KindCluster}).Allow {
		return nil
	}
	key := k.s.cfg.Secrets
	status := &pb.SecretsStatus{Problems: registry.SecretProblems(k.s.cfg.Views.View(), key)}
	if key != nil {
		status.KeyId = key.ID()
	}
	return status
}
