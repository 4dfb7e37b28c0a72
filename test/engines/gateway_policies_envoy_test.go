package engines

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// Policies for a gateway hold for what comes in by it, and change no listener: connections stay.
func TestEnvoy_GatewayPolicies(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select { // a request that comes before the limit must not take all the time of the test
		case <-r.Context().Done():
		case <-time.After(time.Second):
		}
	}))
	t.Cleanup(slow.Close)
	r.Register(t, "slow", slow.Listener.Addr().(*net.TCPAddr).Port)
	r.Routing(t, "slow", &pb.Route{Service: "slow", Prefix: "/slow"})
	r.Routing(t, "shop", &pb.Route{Service: "web"})
	ports := map[string]int{"edge": freePort(t), "inner": freePort(t)}
	for name, port := range ports {
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
			Name: name, Listeners: []*pb.GatewayListener{{Name: "web", Address: "127.0.0.1", Port: uint32(port)}},
		}}})
	}
	s := start(t, r)
	gateways := map[string]*envoy{}
	for name, port := range ports {
		e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: name, Servers: []string{s.address}, Region: "dc1", Gateway: name})
		e.listen = fmt.Sprintf("127.0.0.1:%d", port)
		gateways[name] = e
	}
	edge, inner := gateways["edge"], gateways["inner"]
	for name, e := range gateways {
		wait.For(t, patience, name, func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	}
	conn, err := net.Dial("tcp", edge.listen)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	kept := bufio.NewReader(conn)
	again := func() string { // on the first connection
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nhost: shop.example\r\n\r\n")
		res, err := http.ReadResponse(kept, nil)
		if err != nil {
			t.Fatalf("a kept connection: %v", err)
		}
		defer res.Body.Close()
		_, _ = io.Copy(io.Discard, res.Body)
		if res.Close {
			t.Error("a kept connection is told to close")
		}
		return res.Header.Get("saw")
	}
	again()

	header := func(value string) *pb.MessageChange {
		return &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"x-t-by": value}}}
	}
	r.Policy(t, testxds.ForGateway(&pb.Transform{Request: header("edge")}, "edge"))
	wait.For(t, patience, "the policy for the gateway", func() bool { return again() == "x-t-by=edge" })
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{ // more general
		Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Request: header("all"),
	}}})
	wait.For(t, patience, "the policy for the namespace", func() bool { res, _ := inner.exchange("GET", "/", ""); return res.Header.Get("saw") == "x-t-by=all" })
	if got := again(); got != "x-t-by=edge" {
		t.Errorf("under a policy for the namespace the gateway's gives %s", got)
	}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{ // more special
		Name: "web", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}, Request: header("web"),
	}}})
	wait.For(t, patience, "the policy for the service", func() bool { return again() == "x-t-by=web" })

	r.Policy(t, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
		Name: "drill", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, Status: 418, Until: timestamppb.New(time.Now().Add(time.Hour)),
	}}})
	wait.For(t, patience, "the fault", func() bool { code, _ := edge.get("shop.example", "/"); return code == 418 })
	op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(record.KindFault, "", "", "drill"), 0, registry.Write{})
	r.Write(t, op, err)
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: "edge", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, Timeouts: &pb.Timeouts{Total: durationpb.New(50 * time.Millisecond)},
	}}})
	wait.For(t, patience, "the limit of time", func() bool {
		code, body := edge.get("shop.example", "/slow")
		return code == 504 && strings.Contains(body, "timeout")
	})
	if code, _ := inner.get("shop.example", "/"); code != 200 {
		t.Errorf("the other gateway answers %d", code)
	}
	requireNoNacks(t, s)
}
