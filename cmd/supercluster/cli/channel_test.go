package cli_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// lateChannel is a region whose channel appears after the first list.
type lateChannel struct {
	pb.UnimplementedFederationServiceServer
	lists atomic.Int32
}

func (s *lateChannel) ListChannels(context.Context, *pb.ListChannelsRequest) (*pb.ListChannelsResponse, error) {
	r := &pb.ListChannelsResponse{}
	if s.lists.Add(1) > 1 {
		r.Channels = []*pb.ChannelStatus{{Own: true, Channel: &pb.Channel{Id: 2, Name: "all", Class: "config"}}}
	}
	return r, nil
}

func (s *lateChannel) PutChannel(_ context.Context, req *pb.PutChannelRequest) (*pb.PutChannelResponse, error) {
	if req.GetChannel().GetId() == 0 {
		return nil, status.ToGRPC(fault.New(fault.Exists, "there is a channel of that class"))
	}
	return &pb.PutChannelResponse{Channel: req.GetChannel()}, nil
}

func TestChannelPut_ChangesAChannelThatWasCreatedMeanwhile(t *testing.T) {
	address := serve(t, func(s *grpc.Server) { pb.RegisterFederationServiceServer(s, &lateChannel{}) })
	out, errOut, code := runCLI(t, nil, "--server", address, "federation", "channel", "put", "all", "--class", "config")
	if code != 0 || !strings.Contains(out+errOut, "channel 2, all of class config") {
		t.Errorf("exit code %d, output %q and %q", code, out, errOut)
	}
}
