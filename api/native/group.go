package native

import (
	"context"
	"io"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/keyring"
)

// groupHost is implemented by a Survival that hosts the group of the surviving namespaces.
type groupHost interface {
	BackupGroup(ctx context.Context, w io.Writer, local bool, at time.Time) (backup.Trailer, error)
	BackupKeys(ctx context.Context) ([]keyring.BackupKey, error)
	GroupFederation(ctx context.Context) (*pb.GetFederationResponse, error)
	UnfenceGroup(ctx context.Context, principal string) (*pb.UnfenceResponse, error)
}

func (api *API) group() (groupHost, error) {
	if host, ok := api.cfg.Survival.(groupHost); ok {
		return host, nil
	}
	return nil, fault.New(fault.NotFound, "this region hosts no group")
}

// inGroup has the group validate the secrets and certificates of the namespaces that it stores.
func (c *documentCheck) inGroup(ctx context.Context, documents []*pb.Document) error {
	indexes := map[registry.NamespaceKey][]int{}
	for i, x := range c.items {
		if x.Kind.Row().Holding == record.Routed && c.api.core.Reads.InGroup(x.NamespaceKey) {
			indexes[x.NamespaceKey] = append(indexes[x.NamespaceKey], i)
		}
	}
	for in, all := range indexes {
		req := &pb.CheckResourcesRequest{AtOnce: c.atOnce}
		for _, i := range all {
			req.Documents = append(req.Documents, documents[i])
		}
		resp, err := c.api.cfg.CheckInGroup(ctx, in, req)
		if fault.KindOf(err).Retryable() {
			return err
		}
		for n, i := range all {
			c.homes[i], c.results[i] = registry.ItemHome{Region: "data of " + in.Namespace}, &pb.DocumentCheck{Error: documentError(err)}
			if err == nil {
				c.results[i] = resp.GetResults()[n]
			}
		}
	}
	return nil
}
