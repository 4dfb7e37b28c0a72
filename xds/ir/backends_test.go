package ir

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/xds/merging"
)

func TestProxyCheck_OnTheGatewayOfAnotherTenant(t *testing.T) {
	own := &pb.ProxyCheck{Type: pb.CheckType_CHECK_TYPE_TCP, Send: "PING", ExpectBody: "PONG", Interval: durationpb.New(time.Hour)}
	got := Policies{Resilience: &pb.Resilience{ProxyCheck: own}}.Borrowed().Resilience.GetProxyCheck()
	if got.GetSend() != "" || got.GetExpectBody() != "" || got.GetTimeout().AsDuration() != maxBorrowedCheck || own.GetSend() == "" {
		t.Errorf("%v from %v", got, own)
	}
}

func TestProxyCheck_Merges(t *testing.T) {
	parse := func(text string) *pb.Resilience {
		m := &pb.Resilience{}
		testgrpc.FromText(t, m, "proxy_check {"+strings.ReplaceAll(text, "type: ", "type: CHECK_TYPE_")+"}")
		return m
	}
	for special, want := range map[string]string{
		`type: HTTP fall: 1 close_connections: false`: `type: HTTP path: "/up" fall: 1 close_connections: false`,
		`type: GRPC`: `type: GRPC`,
		``:           ``,
	} {
		got := parse(`type: HTTP path: "/up" close_connections: true`)
		if merging.Override(got.ProtoReflect(), parse(special).ProtoReflect(), nil); !proto.Equal(got, parse(want)) {
			t.Errorf("with {%s}: %v", special, got)
		}
	}
}
