package engines

import (
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func builtinBeside(t *testing.T, server string) *envoy {
	t.Helper()
	o := envoyOptions(t, server)
	o.ID = "edge-2"
	e := runBuiltin(t, o)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("unknown.example", "/"); return code == 404 })
	return e
}

func (r *registryOf) queueFor(t *testing.T, service string, pending uint32) {
	t.Helper()
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: service, Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: service},
		Bounds: &pb.Bounds{PerInstance: new(uint32(1)), Pending: &pending, QueueTimeout: durationpb.New(time.Hour)},
	}}})
}

// statusAs sends a consumer's request, and leaves the response open.
func (e *envoy) statusAs(consumer, path string) int {
	req, err := http.NewRequest("GET", "http://"+e.listen+path, nil)
	check(err)
	req.Host, req.Header = "shop.example", http.Header{"X-Api-Key": {consumer + "-key"}}
	res, err := e.client.Transport.RoundTrip(req)
	check(err)
	e.t.Cleanup(func() { res.Body.Close() })
	return res.StatusCode
}

func TestLimits_EnginesShareCounters(t *testing.T) {
	envoyBinary(t)
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	r.Register(t, "web", handler(t, quotaBackend))
	r.queueFor(t, "web", 5) // Envoy must accept the cluster
	r.limit(t, "key", globally+`rates {requests: 13 key: ["header:x-a", "client", "consumer", "header:x-b"]`+hourly+`}`)
	r.limit(t, "jwt", globally+`rates {requests: 13 key: ["claim:org.id", "route"]`+hourly+`}`)
	r.limit(t, "hold", globally+`connections {max: 1 key: ["client", "consumer"]}`)
	r.limit(t, "paid", globally+`rates {requests: 13 key: "consumer" plans: "gold"`+hourly+`}`)
	consumers := []*pb.Consumer{testxds.ConsumerOf("default", "ann", "gold"), testxds.ConsumerOf("default", "bob", "gold")}
	r.Consumers(t, consumers...)
	r.authenticator(t, auth.Config{}, consumers...) // for Envoy
	r.GuardRoutes(t, map[string]*pb.Access{
		"paid": {ApiKey: &pb.ApiKey{}}, "hold": {ApiKey: &pb.ApiKey{}}, "jwt": {Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}},
	})
	s := start(t, r)
	first, second := readyEnvoy(t, s.address), builtinBeside(t, s.address)
	wait.For(t, patience, "the consumers", func() bool { return second.statusAs("nobody", "/paid") == 401 })
	for _, request := range [][]string{
		{"/paid", "x-api-key: ann-key"},
		{"/paid", "x-api-key: bob-key"},
		{"/key", "x-a: 1"},
		{"/key", "x-a: 1", "x-b: 2"},
		{"/key", "x-a: ", "x-b: \xff"},
		{"/key", "x-a: 3", "x-a: 4", "x-b: 2"},
		{"/jwt", id.token(t, map[string]any{"org": map[string]any{"id": "a"}})},
		{"/jwt", id.token(t, map[string]any{"org.id": "b"})},
		{"/jwt", id.token(t, map[string]any{"org.id": 7})},
	} {
		if got := fmt.Sprint(first.passes(request[0], request[1:]...), second.passes(request[0], request[1:]...)); got != "10 3" {
			t.Errorf("%q: %s pass, want 10 3", request, got)
		}
	}
	if got := fmt.Sprint(first.statusAs("ann", "/hold"), second.statusAs("ann", "/hold"), second.statusAs("bob", "/hold"), first.statusAs("bob", "/hold")); got != "200 429 200 429" {
		t.Errorf("two consumers with a connection at each engine: %s", got)
	}
	requireNoNacks(t, s)
}

func TestLimits_RequestsWait(t *testing.T) {
	r := newRegistry(t)
	var open, overlaps atomic.Int64
	backend := handler(t, func(http.ResponseWriter, *http.Request) {
		overlaps.Add(open.Add(1) - 1)
		time.Sleep(10 * time.Millisecond)
		open.Add(-1)
	})
	r.Register(t, "web", backend)
	r.Register(t, "single", backend)
	r.Routing(t, "single", &pb.Route{Prefix: "/single", Service: "single"})
	r.queueFor(t, "single", 5)
	r.limit(t, "queue", globally+`connections {max: 1 queue: 5}`)
	r.limit(t, "local", `rates {requests: 20 burst: 1 delay {seconds: 5}}`)
	r.limit(t, "global", globally+`rates {requests: 20 burst: 1 delay {seconds: 5}}`)
	e := builtinBeside(t, start(t, r).address)
	for path, paced := range map[string]bool{"/single": false, "/queue": false, "/local": true, "/global": true} {
		began := time.Now()
		var clients sync.WaitGroup
		for range 5 {
			clients.Go(func() {
				if code, body := e.get("shop.example", path); code != 200 {
					t.Errorf("%s: %d %s", path, code, body)
				}
			})
		}
		clients.Wait()
		if n, took := overlaps.Swap(0), time.Since(began); paced && took < 200*time.Millisecond || !paced && n > 0 {
			t.Errorf("%s: %d requests overlapped in %v", path, n, took)
		}
	}
}

func TestLimits_ClientsLeaveTheQueue(t *testing.T) {
	for name, configure := range map[string]func(*registryOf){
		"bounds": func(r *registryOf) { r.queueFor(t, "web", 1) },
		"connections": func(r *registryOf) {
			r.limit(t, "hold", globally+`connections {max: 1 queue: 1 queue_timeout {seconds: 3600}}`)
		},
	} {
		r := newRegistry(t)
		r.Register(t, "web", handler(t, quotaBackend))
		r.Routing(t, "hold", &pb.Route{Prefix: "/hold", Service: "web"})
		configure(r)
		e := builtinBeside(t, start(t, r).address)
		e.hold("shop.example", false)
		for range 2 {
			wait.For(t, patience, "a place in the queue of "+name, func() bool {
				c, err := net.Dial("tcp", e.listen)
				check(err)
				defer c.Close()
				_, err = fmt.Fprintf(c, "POST /hold HTTP/1.1\r\nhost: shop.example\r\ncontent-length: 50000\r\n\r\n%50000s", "")
				check(err)
				check(c.SetReadDeadline(time.Now().Add(200 * time.Millisecond)))
				n, _ := c.Read(make([]byte, 1))
				return n == 0
			})
		}
	}
}
