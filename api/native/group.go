package native

import (
	"context"
	"io"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/backup"
)

// groupHost is implemented by a Survival that hosts the group of the surviving namespaces.
type groupHost interface {
	BackupGroup(ctx context.Context, w io.Writer, local bool, at time.Time) (backup.Trailer, error)
	GroupFederation(ctx context.Context) (*pb.GetFederationResponse, error)
	UnfenceGroup(ctx context.Context, principal string) (*pb.UnfenceResponse, error)
}

func (api *API) group() (groupHost, error) {
	if host, ok := api.cfg.Survival.(groupHost); ok {
		return host, nil
	}
	return nil, fault.New(fault.NotFound, "this region hosts no group")
}
