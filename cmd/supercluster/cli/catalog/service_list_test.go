package catalog

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestRequireFilters_RejectsEarlierRelease(t *testing.T) {
	earlier := func(context.Context, *pb.ListServicesRequest, ...grpc.CallOption) (*pb.ListServicesResponse, error) {
		return &pb.ListServicesResponse{Services: []*pb.ServiceSummary{{Name: "web"}}}, nil
	}
	for _, req := range []*pb.ListServicesRequest{
		{NameContains: "db"}, {Names: []string{"db"}}, {Health: []pb.ServiceHealth{pb.ServiceHealth_SERVICE_HEALTH_EMPTY}}, {AllNamespaces: true},
	} {
		if _, err := requireFilters(earlier, false)(t.Context(), req); !fault.Is(err, fault.Unsupported) {
			t.Errorf("%v: %v", req, err)
		}
	}
	for _, counts := range []bool{false, true} {
		if _, err := requireFilters(earlier, counts)(t.Context(), &pb.ListServicesRequest{Tag: "v1"}); (err != nil) != counts {
			t.Errorf("by tag, with counts %t: %v", counts, err)
		}
	}
}
