package native

import (
	"context"

	"supercluster/api/core"
	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
)

// documentService gives each caller one turn at a time at the node's few parsers.
type documentService struct {
	*document.Service
	turns *document.Turns
}

func (d documentService) ParseDocuments(ctx context.Context, req *pb.ParseDocumentsRequest) (*pb.ParseDocumentsResponse, error) {
	done, err := d.turns.Take(ctx, core.CallFrom(ctx).Caller.Principal.Name)
	if err != nil {
		return nil, err
	}
	defer done()
	return d.Service.ParseDocuments(ctx, req)
}
