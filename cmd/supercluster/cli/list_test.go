package cli

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestListAll(t *testing.T) {
	pages := map[string]*pb.ListRoutesResponse{
		"":     {Header: &pb.ReadHeader{Revision: 7}, Routes: []*pb.Route{{Name: "a"}, {Name: "b"}}, NextPageToken: "next"},
		"next": {Header: &pb.ReadHeader{Revision: 8}, Routes: []*pb.Route{{Name: "c"}}},
	}
	call := func(_ context.Context, r *pb.ListRoutesRequest, _ ...grpc.CallOption) (*pb.ListRoutesResponse, error) {
		page := pages[r.GetPageToken()]
		if page == nil || r.GetTenant() != "shop" {
			return nil, fault.New(fault.Invalid, "unexpected request %v", r)
		}
		delete(pages, r.GetPageToken())
		return page, nil
	}
	all, first, err := ListAll(t.Context(), call, &pb.ListRoutesRequest{Tenant: "shop"}, (*pb.ListRoutesResponse).GetRoutes)
	if err != nil || len(all) != 3 || all[2].GetName() != "c" || first.GetHeader().GetRevision() != 7 {
		t.Errorf("routes %v, first response %v, error %v", all, first, err)
	}
	if all, _, err := ListAll(t.Context(), call, &pb.ListRoutesRequest{}, (*pb.ListRoutesResponse).GetRoutes); err == nil || all != nil {
		t.Errorf("a failed call returned routes %v and error %v", all, err)
	}
}
