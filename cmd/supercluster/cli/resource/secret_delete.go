package resource

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// deleteSecret deletes a secret so that it can be undeleted. For a secret with a value, it does not call DeleteResource, with which a
// server of release 0.5.0 would destroy all versions.
func deleteSecret(ctx context.Context, a *cli.App, c *cli.Client, req *pb.DeleteResourceRequest) error {
	got, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: req.GetKind(), Tenant: req.GetTenant(), Namespace: req.GetNamespace(), Name: req.GetName(),
	})
	if err != nil {
		return err
	}
	m := got.GetResource().GetSecret()
	version, revision := m.GetStatus().GetVersion(), m.GetMeta().GetModifyRevision()
	if expect := req.GetExpectRevision(); expect != 0 && expect != revision {
		return fault.New(fault.Conflict, "secret %q is at revision %d, expected %d", req.GetName(), revision, expect).
			WithHint("read it again, then retry").WithRevision(revision)
	}
	resp, undo := &pb.DeleteResourceResponse{}, ""
	if version == 0 {
		req.ExpectRevision = revision
		resp, err = c.Resources.DeleteResource(ctx, req)
	} else {
		var deleted *pb.DeleteSecretVersionsResponse
		deleted, err = pb.NewSecretServiceClient(c.Writes).DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{
			Tenant: req.GetTenant(), Namespace: req.GetNamespace(), Name: req.GetName(), Options: req.GetOptions(),
			Versions: secretspec.Deletable(m, time.Now()), ExpectVersion: &version,
		})
		resp.Header = deleted.GetHeader()
		undo = "; `supercluster secret undelete` reverses this, and `supercluster secret destroy` makes it final"
	}
	if err != nil {
		return err
	}
	return a.Print(resp, func(t *cli.Table) {
		t.Note("secret %s deleted, revision %s%s", req.GetName(), cli.WrittenAt(resp.GetHeader()), undo)
	})
}
