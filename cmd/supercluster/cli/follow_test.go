package cli_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
)

type watchStream = grpc.ServerStreamingServer[pb.WatchResponse]

// resumedAt is a server that ends a watch with an error that says where it was asked to begin.
func resumedAt(t *testing.T) string {
	return (&fake{watch: func(r *pb.WatchRequest, _ watchStream) error {
		return status.ToGRPC(fault.New(fault.Denied, "from %d of %d", r.GetFromRevision(), r.GetFromIncarnation()))
	}}).start(t)
}

// serve runs a server with the services that register adds.
func serve(t *testing.T, register func(*grpc.Server)) string {
	s := grpc.NewServer()
	register(s)
	return testgrpc.Serve(t, s).String()
}

// A watch that has had no message resumes where it began.
func TestFollow_ResumesBeforeTheFirstMessage(t *testing.T) {
	const want = "error: from 8 of 3\n"
	header := metadata.Pairs("x-supercluster-revision", "7", "x-supercluster-incarnation", "3")
	stops := &fake{watch: func(_ *pb.WatchRequest, stream watchStream) error {
		_ = stream.SendHeader(header)
		return status.ToGRPC(fault.New(fault.Unavailable, "stopping"))
	}}
	if _, errOut, _ := runCLI(t, nil, "--server", stops.start(t)+","+resumedAt(t), "config", "watch"); errOut != want {
		t.Errorf("error output %q, want %q", errOut, want)
	}
}

func TestFollow_LeavesAServerWithoutLeader(t *testing.T) {
	cutOff := serve(t, func(s *grpc.Server) {
		h := health.NewServer()
		h.SetServingStatus(pb.ConfigService_ServiceDesc.ServiceName, grpc_health_v1.HealthCheckResponse_NOT_SERVING)
		grpc_health_v1.RegisterHealthServer(s, h)
		pb.RegisterWatchServiceServer(s, &fake{watch: func(_ *pb.WatchRequest, stream watchStream) error {
			_ = stream.Send(&pb.WatchResponse{Progress: true, Revision: 9})
			<-stream.Context().Done()
			return nil
		}})
	})
	if _, errOut, _ := runCLI(t, nil, "--server", cutOff+","+resumedAt(t), "config", "watch"); !strings.HasSuffix(errOut, "error: from 10 of 0\n") {
		t.Errorf("error output %q", errOut)
	}
}

// restarting is a server whose traffic is pending, which then gives no answer, and then is applied.
type restarting struct {
	pb.UnimplementedProxyServiceServer
	states chan pb.TrafficState
}

func (r restarting) ListTrafficStatus(context.Context, *pb.ListTrafficStatusRequest) (*pb.ListTrafficStatusResponse, error) {
	if state := <-r.states; state != 0 {
		return &pb.ListTrafficStatusResponse{Statuses: []*pb.TrafficStatus{{Kind: "route", Name: "shop", State: state}}}, nil
	}
	return nil, status.ToGRPC(fault.New(fault.Deadline, "no answer"))
}

func TestWait_OutlastsAFailedCall(t *testing.T) {
	r := restarting{states: make(chan pb.TrafficState, 3)}
	for _, state := range []pb.TrafficState{pb.TrafficState_TRAFFIC_STATE_PENDING, 0, pb.TrafficState_TRAFFIC_STATE_APPLIED} {
		r.states <- state
	}
	server := serve(t, func(s *grpc.Server) { pb.RegisterProxyServiceServer(s, r) })
	if out, errOut, code := runCLI(t, nil, "--server", server, "traffic", "status", "--wait", "1m"); code != 0 || !strings.Contains(out, "applied") {
		t.Errorf("exit code %d, output %q, error output %q", code, out, errOut)
	}
}
