package engines

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

// shouting is an ext_proc service: it adds a header to requests, and writes the bodies that it gets in capitals. It says nothing about
// requests with the header x-t-silent.
type shouting struct {
	extprocv3.UnimplementedExternalProcessorServer
}

func (shouting) Process(g extprocv3.ExternalProcessor_ProcessServer) error {
	for {
		in, err := g.Recv()
		if err != nil {
			return nil // the request is over
		}
		out := &extprocv3.ProcessingResponse{}
		switch m := in.GetRequest().(type) {
		case *extprocv3.ProcessingRequest_RequestHeaders:
			for _, h := range m.RequestHeaders.GetHeaders().GetHeaders() {
				if h.GetKey() == "x-t-silent" {
					<-g.Context().Done()
					return nil
				}
			}
			out.Response = &extprocv3.ProcessingResponse_RequestHeaders{RequestHeaders: &extprocv3.HeadersResponse{Response: &extprocv3.CommonResponse{
				HeaderMutation: &extprocv3.HeaderMutation{SetHeaders: []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: "x-t-by", RawValue: []byte("filter")}}}},
			}}}
		case *extprocv3.ProcessingRequest_RequestBody:
			out.Response = &extprocv3.ProcessingResponse_RequestBody{RequestBody: louder(m.RequestBody.GetBody())}
		case *extprocv3.ProcessingRequest_ResponseHeaders:
			out.Response = &extprocv3.ProcessingResponse_ResponseHeaders{ResponseHeaders: &extprocv3.HeadersResponse{}}
		case *extprocv3.ProcessingRequest_ResponseBody:
			out.Response = &extprocv3.ProcessingResponse_ResponseBody{ResponseBody: louder(m.ResponseBody.GetBody())}
		}
		if err := g.Send(out); err != nil {
			return nil
		}
	}
}

func louder(body []byte) *extprocv3.BodyResponse {
	return &extprocv3.BodyResponse{Response: &extprocv3.CommonResponse{
		BodyMutation: &extprocv3.BodyMutation{Mutation: &extprocv3.BodyMutation_Body{Body: bytes.ToUpper(body)}},
	}}
}

// filter registers a shouting service of that name, and returns its port.
func (r *registryOf) filter(t *testing.T) int {
	t.Helper()
	g := grpc.NewServer()
	extprocv3.RegisterExternalProcessorServer(g, shouting{})
	port := testgrpc.Serve(t, g).Port
	r.Register(t, "filter", port)
	r.Define(t, &pb.Service{Name: "filter", Protocol: pb.Protocol_PROTOCOL_GRPC})
	return port
}

// A service of the registry looks at the requests of a route, and an Envoy of the edge has its cluster. What happens without its answer
// is the policy's choice.
func TestEnvoy_AServiceChangesRequests(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	filter := r.filter(t)
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	short := durationpb.New(300 * time.Millisecond)
	for name, x := range map[string]*pb.ExtProc{
		"headers": {Service: "filter", Timeout: patiently},
		"request": {Service: "filter", Timeout: patiently, RequestBody: pb.BodyMode_BODY_MODE_WHOLE},
		"stream":  {Service: "filter", Timeout: patiently, ResponseBody: pb.BodyMode_BODY_MODE_STREAM},
		"deny":    {Service: "filter", Timeout: short},
		"allow":   {Service: "filter", Timeout: short, OnError: pb.OnError_ON_ERROR_ALLOW},
		"nobody":  {Service: "nobody"},
		"anybody": {Service: "nobody", OnError: pb.OnError_ON_ERROR_ALLOW},
	} {
		r.transform(t, name, "web", &pb.Transform{ExtProc: x})
	}
	r.Register(t, "api", runMirror(t))
	r.Routing(t, "shares", &pb.Route{Prefix: "/shares", Backends: []*pb.Backend{{Service: "api"}}})
	r.Register(t, "other", filter)
	r.Define(t, &pb.Service{Name: "other", Protocol: pb.Protocol_PROTOCOL_GRPC})
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{
		Name: "api", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "api"}, ExtProc: &pb.ExtProc{Service: "other", Timeout: patiently},
	}}})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	for _, tt := range []struct{ path, header, want string }{
		{"/headers", "x-t: 1", "200 hello x-t=1 x-t-by=filter"},
		{"/request", "x-t: 1", "200 HELLO x-t=1 x-t-by=filter"},
		{"/stream", "x-t: 1", "200 HELLO x-t=1 x-t-by=filter"},
		{"/deny", "x-t-silent: 1", "504  "},
		{"/allow", "x-t-silent: 1", "200 hello x-t-silent=1"},
		{"/nobody", "x-t: 1", "500  "},
		{"/anybody", "x-t: 1", "200 hello x-t=1"},
		{"/shares", "x-t: 1", "200 hello x-t=1 x-t-by=filter"}, // the policy of a backend
		{"/", "x-t: 1", "200 hello x-t=1"},
	} {
		res, body := e.exchange("POST", tt.path, "hello", tt.header)
		if got := fmt.Sprint(res.StatusCode, " ", body, " ", res.Header.Get("saw")); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.path, got, tt.want)
		}
	}
	requireNoNacks(t, s)
}
