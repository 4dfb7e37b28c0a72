package engines

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// No request fails while routes, gateways and policies of every kind are put, changed and deleted: 200 requests a second, kept and new
// connections. TRAFFIC_CHANGES and TRAFFIC_SEED set their number and what they are.
func TestEnvoy_ChangesFailNoRequest(t *testing.T) {
	envoyBinary(t)
	number := func(variable string, otherwise int) int {
		if n, err := strconv.Atoi(os.Getenv(variable)); err == nil {
			return n
		}
		return otherwise
	}
	changes, seed := number("TRAFFIC_CHANGES", 50), uint64(number("TRAFFIC_SEED", 11))
	r := newRegistry(t)
	for _, name := range []string{"web", "next"} {
		for range 2 {
			r.Register(t, name, runBackend(t, name).Port)
		}
	}
	r.Routing(t, "shop", &pb.Route{Service: "web"})
	port, other := freePort(t), freePort(t)
	plain := &pb.GatewayListener{Name: "web", Address: "127.0.0.1", Port: uint32(port)}
	r.Gateway(t, plain)
	s := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })

	stop := make(chan struct{})
	var requests sync.WaitGroup
	var sent, failed atomic.Int64
	var first atomic.Value
	requests.Go(func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ; n++ {
			select {
			case <-stop:
				return
			case <-tick.C:
			}
			requests.Go(func() {
				sent.Add(1)
				if code, body := e.get("shop.example", fmt.Sprintf("/a/%d", n)); code != 200 {
					failed.Add(1)
					first.CompareAndSwap(nil, fmt.Sprint(code, " ", body))
				}
				if n%20 == 0 {
					e.client.CloseIdleConnections()
				}
			})
		}
	})

	rnd := rand.New(rand.NewPCG(seed, seed))
	there := map[string]bool{}
	last := ""
	for range changes {
		name, change := trafficChange(rnd, plain, uint32(other))
		for !onEnvoy(t) && change.GetTransform().GetLua() != "" {
			name, change = trafficChange(rnd, plain, uint32(other))
		}
		if there[name] && rnd.IntN(3) == 0 && name != "gateway edge" && name != "route shop" {
			kind, _ := registry.ResourceRef(change)
			op, err := registry.DeleteResourceOp(r.View(), kind, 0, registry.Write{})
			r.Write(t, op, err)
			there[name] = false
		} else {
			r.Policy(t, change)
			there[name] = true
		}
		if last = name; failed.Load() > 0 {
			break
		}
		time.Sleep(20 * time.Millisecond) // the pace of the changes; nothing waits for it
	}
	close(stop)
	requests.Wait()
	if n := failed.Load(); n > 0 {
		t.Errorf("seed %d: %d of %d requests failed, the first with %q, after %s", seed, n, sent.Load(), first.Load(), last)
	}
	t.Logf("%d requests during %d changes", sent.Load(), changes)
	requireNoNacks(t, s)
}

// trafficChange makes a record that fails no request, and names it.
func trafficChange(rnd *rand.Rand, plain *pb.GatewayListener, other uint32) (string, *pb.Resource) {
	some := func(all ...string) string { return all[rnd.IntN(len(all))] }
	target := []*pb.Target{
		{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE},
		{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"},
		{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "shop"},
		{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"},
	}[rnd.IntN(4)]
	name := "p" + strconv.Itoa(int(target.GetKind()))
	switch rnd.IntN(10) {
	case 0: // the route that has the requests
		route := &pb.Route{Name: "shop", Hosts: []string{"shop.example", some("a", "b", "c") + ".example"}}
		if rnd.IntN(2) == 0 {
			route.Service = some("web", "next")
		} else {
			route.Backends = []*pb.Backend{{Service: "web", Weight: proto.Uint32(rnd.Uint32N(10))}, {Service: "next", Weight: proto.Uint32(1)}}
			route.Mirror = &pb.Mirror{Service: "next"}
		}
		return "route shop", &pb.Resource{Value: &pb.Resource_Route{Route: route}}
	case 1: // one that takes some of them
		return "route part", &pb.Resource{Value: &pb.Resource_Route{Route: &pb.Route{
			Name: "part", Hosts: []string{some("*", "*.example", "shop.example")}, Prefix: some("/a", "/a/1", "/"), Service: some("web", "next"),
			Rewrite: &pb.Rewrite{Prefix: some("/", "/b")},
		}}}
	case 2:
		return "resilience " + name, &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
			Name: name, Target: target, Timeouts: &pb.Timeouts{Total: durationpb.New(time.Duration(5+rnd.IntN(5)) * time.Second)},
			Retry: &pb.Retry{Attempts: proto.Uint32(rnd.Uint32N(3) + 1)},
		}}}
	case 3:
		return "transform " + name, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{
			Name: name, Target: target, Request: &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"x-a": some("1", "2")}}},
			Compress: &pb.Compress{With: []pb.Compression{pb.Compression_COMPRESSION_GZIP}},
		}}}
	case 4:
		return "fault " + name, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
			Name: name, Target: target, Delay: durationpb.New(time.Duration(1+rnd.IntN(5)) * time.Millisecond), Until: timestamppb.New(time.Now().Add(time.Hour)),
		}}}
	case 5:
		m := &pb.Telemetry{Name: name, Target: target, AccessLog: &pb.AccessLog{}}
		if target.GetName() != "web" && target.GetName() != "shop" { // the listener logs
			m.AccessLog = &pb.AccessLog{To: "/dev/stderr", Only: &pb.Logged{Status: 500 + rnd.Uint32N(3)}}
		}
		return "telemetry " + name, &pb.Resource{Value: &pb.Resource_Telemetry{Telemetry: m}}
	case 6: // nobody runs the firewall
		return "waf " + name, &pb.Resource{Value: &pb.Resource_Waf{Waf: &pb.Waf{Name: name, Target: target, Paranoia: 1 + rnd.Uint32N(4), OnError: pb.OnError_ON_ERROR_ALLOW}}}
	case 7:
		m := &pb.Limit{
			Name: name, Target: target, Rates: []*pb.Rate{{Requests: 10_000 + rnd.Uint32N(10)}}, Bandwidth: &pb.Bandwidth{Download: (1 + rnd.Uint32N(3)) << 20},
		}
		if rnd.IntN(2) == 0 {
			m.Scope, m.Connections = pb.LimitScope_LIMIT_SCOPE_GLOBAL, &pb.ConnectionLimit{Max: 10_000}
		}
		return "limit " + name, &pb.Resource{Value: &pb.Resource_Limit{Limit: m}}
	case 8:
		return "access " + name, &pb.Resource{Value: &pb.Resource_Access{Access: &pb.Access{
			Name: name, Target: target, Allow: []*pb.AccessRule{{Methods: []string{"GET", some("PUT", "POST")}}},
		}}}
	default:
		g := &pb.Gateway{Name: "edge", Listeners: []*pb.GatewayListener{plain}}
		if rnd.IntN(2) == 0 {
			g.Listeners = append(g.Listeners, &pb.GatewayListener{Name: some("x", "y"), Address: "127.0.0.1", Port: other})
		}
		return "gateway edge", &pb.Resource{Value: &pb.Resource_Gateway{Gateway: g}}
	}
}
