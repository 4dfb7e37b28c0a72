package resource

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// secretDeletion is the result of `delete secret`.
type secretDeletion struct {
	header *pb.WriteHeader
	// kept is set if the metadata remains. versions are those that the command has deleted.
	kept     bool
	versions []uint64
}

// deleteSecret deletes a secret so that it can be undeleted.
func deleteSecret(ctx context.Context, a *cli.App, c *cli.Client, req *pb.DeleteResourceRequest) error {
	done, err := deleteStoredSecret(ctx, c, req)
	if cli.IsReusedID(err) {
		done, err = repeatSecretDeletion(ctx, c, req, err)
	}
	if err != nil {
		return err
	}
	return a.Print(&pb.DeleteResourceResponse{Header: done.header}, func(t *cli.Table) {
		text := fmt.Sprintf("secret %s deleted, revision %s", req.GetName(), cli.WrittenAt(done.header))
		switch {
		case len(done.versions) > 0:
			undo := c.UndeleteCommand(req.GetName(), done.versions)
			t.Note("%s; `%s` reverses this, and `supercluster secret destroy` makes it final", text, undo)
		case done.kept:
			t.Note("secret %s has no readable version, so nothing was changed", req.GetName())
		default:
			t.Note("%s", text)
		}
	})
}

// deleteStoredSecret does not call DeleteResource for a secret with a value, because a server of release 0.5.0 would destroy it.
func deleteStoredSecret(ctx context.Context, c *cli.Client, req *pb.DeleteResourceRequest) (secretDeletion, error) {
	m, err := c.StoredSecret(ctx, req.GetName(), 0)
	version, revision := m.GetStatus().GetVersion(), m.GetMeta().GetModifyRevision()
	if expect := req.GetExpectRevision(); err == nil && expect != 0 && expect != revision {
		err = fault.New(fault.Conflict, "secret %q is at revision %d, expected %d", req.GetName(), revision, expect).
			WithHint("read it again, then retry").WithRevision(revision)
	}
	switch {
	case fault.Is(err, fault.NotFound) || fault.Is(err, fault.Conflict):
		resp, err := c.RepeatDeletion(ctx, req, err)
		return secretDeletion{header: resp.GetHeader()}, err
	case err != nil:
		return secretDeletion{}, err
	case version == 0:
		req.ExpectRevision = revision
		resp, err := c.Resources.DeleteResource(ctx, req)
		return secretDeletion{header: resp.GetHeader()}, err
	}
	versions := secretspec.Deletable(m, time.Now())
	done, err := deleteSecretVersions(ctx, c, req, versions, version)
	if !done.header.GetDuplicate() {
		done.versions = slices.DeleteFunc(versions, func(n uint64) bool {
			state := secretspec.Version(m, n).GetState()
			return state == secretspec.Deleted || state == secretspec.Destroyed
		})
	}
	return done, err
}

// repeatSecretDeletion sends the request of an earlier run again, whose list of versions that run has outdated. The history shows what
// it was. The server can only recognize it, or reject it like the request that has failed with reused.
func repeatSecretDeletion(ctx context.Context, c *cli.Client, req *pb.DeleteResourceRequest, reused error) (secretDeletion, error) {
	revision, err := strconv.ParseUint(status.Public(reused).Details["revision"], 10, 64)
	if err != nil {
		return secretDeletion{}, reused
	}
	m, err := c.StoredSecret(ctx, req.GetName(), revision)
	switch {
	case fault.Is(err, fault.NotFound):
		resp, err := c.RepeatDeletion(ctx, req, reused)
		return secretDeletion{header: resp.GetHeader()}, err
	case err != nil:
		return secretDeletion{}, err
	case m.GetMeta().GetModifyRevision() != revision || len(secretspec.InState(m, secretspec.Active)) > 0:
		return secretDeletion{}, reused
	}
	current := m.GetStatus().GetVersion()
	return deleteSecretVersions(ctx, c, req, slices.Compact(append(secretspec.LastDeleted(m), current)), current)
}

func deleteSecretVersions(
	ctx context.Context, c *cli.Client, req *pb.DeleteResourceRequest, versions []uint64, current uint64,
) (secretDeletion, error) {
	resp, err := pb.NewSecretServiceClient(c.Writes).DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{
		Tenant: req.GetTenant(), Namespace: req.GetNamespace(), Name: req.GetName(), Options: req.GetOptions(),
		Versions: versions, ExpectVersion: &current,
	})
	return secretDeletion{header: resp.GetHeader(), kept: true, versions: secretspec.LastDeleted(resp.GetSecret())}, err
}
