package cli

import (
	"context"
	"math"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/secretspec"
)

// StoredSecret reads the metadata of a secret for a write, so without the options of reads. Revision 0 is the latest.
func (c *Client) StoredSecret(ctx context.Context, name string, revision uint64) (*pb.Secret, error) {
	r, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: record.KindSecret.Name(), Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Revision: revision,
	})
	return r.GetResource().GetSecret(), err
}

// RepeatDeletion handles a deletion whose preceding read has failed with cause, which an earlier run with the same --request-id can
// have brought about. It sends the request with a condition that never holds, so the server can only recognize or reject the ID.
func (c *Client) RepeatDeletion(ctx context.Context, req *pb.DeleteResourceRequest, cause error) (*pb.DeleteResourceResponse, error) {
	if !c.request.given {
		return nil, cause
	}
	req.ExpectRevision = math.MaxInt64
	resp, err := c.Resources.DeleteResource(ctx, req)
	if err != nil && !IsReusedID(err) {
		return nil, cause
	}
	return resp, err
}

// UndeleteCommand returns the command that restores versions of a secret.
func (c *Client) UndeleteCommand(name string, versions []uint64) string {
	words := []string{"supercluster secret undelete", ShellWord(name), "--version", secretspec.JoinVersions(versions)}
	if c.Tenant != "" {
		words = append(words, "-t", c.Tenant)
	}
	if c.Namespace != "" {
		words = append(words, "-n", c.Namespace)
	}
	return strings.Join(words, " ")
}
