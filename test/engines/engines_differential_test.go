package engines

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// Clients and backends see the same with both engines, except for acceptedDifferences.
func TestEngines_Differential(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	envoyBinary(t)
	needLoopbackAddresses(t)
	seeds := uint64(scale.Seeds(t, 2))
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			compareEngines(t, generator{rand.New(rand.NewPCG(seed, seed))})
		})
	}
}

func compareEngines(t *testing.T, g generator) {
	const requests, maxFailures = 600, 10
	p := runEnginePair(t, g)
	forwarded, failures := 0, 0
	for n := 0; n < requests && failures < maxFailures; n++ {
		q := g.request()
		c := comparison{q, p.listeners["builtin"][q.listener], p.observe(t, "envoy", q), p.observe(t, "builtin", q)}
		if c.envoy["backend"] != "" && c.builtin["backend"] != "" {
			forwarded++
		}
		if found := c.differences(); len(found) > 0 {
			failures++
			t.Errorf("%v\non the listener %v:\n%s", q, c.settings, strings.Join(found, "\n"))
		}
	}
	if failures == 0 && forwarded < requests/10 {
		t.Errorf("only %d of %d requests reached a backend", forwarded, requests)
	}
}

// comparison is one request with what it caused on each engine.
type comparison struct {
	rawRequest
	settings       *pb.GatewayListener
	envoy, builtin observation
}

func (c comparison) differences() (found []string) {
	both := maps.Clone(c.envoy)
	maps.Copy(both, c.builtin)
	for _, key := range slices.Sorted(maps.Keys(both)) {
		want, inEnvoy := c.envoy[key]
		got, inBuiltin := c.builtin[key]
		if (got != want || inEnvoy != inBuiltin) && !slices.ContainsFunc(acceptedDifferences, func(accepts acceptedDifference) bool { return accepts(c, key) }) {
			found = append(found, fmt.Sprintf("%s: Envoy %q, built-in %q", key, want, got))
		}
	}
	return found
}

// enginePair is the gateways `envoy` and `builtin`, which differ only in their ports.
type enginePair struct {
	*registryOf
	listeners map[string][]*pb.GatewayListener
	// received is what a backend has seen of the current request.
	received atomic.Pointer[observation]
}

func runEnginePair(t *testing.T, g generator) *enginePair {
	p := &enginePair{registryOf: newRegistry(t), listeners: map[string][]*pb.GatewayListener{}}
	p.addServices(t, g)
	p.addRoutes(t, g)
	p.runGateways(t, g)
	return p
}

// runGateways adds a gateway for each engine, starts both, and waits for their listeners.
func (p *enginePair) runGateways(t *testing.T, g generator) {
	p.addGateways(t, g)
	s := start(t, p.registryOf)
	options := func(name string) resources.EnvoyBootstrapOptions {
		return resources.EnvoyBootstrapOptions{ID: name, Gateway: name, Servers: []string{s.address}, Region: "dc1"}
	}
	runEnvoyWith(t, options("envoy"))
	runBuiltin(t, options("builtin"))
	t.Cleanup(func() { requireNoNacks(t, s) })
	for engine, listeners := range p.listeners {
		for n := range listeners {
			q := rawRequest{listener: n, protocol: "HTTP/1.1", method: "GET", host: "ready", target: "/"}
			wait.For(t, patience, "the listeners of "+engine, func() bool { return p.observe(t, engine, q)["status"] == "301" })
		}
	}
}

func (p *enginePair) addServices(t *testing.T, g generator) {
	report := func(o observation) { p.received.Store(&o) }
	p.Register(t, "single", runRawBackend(t, "single", report))
	p.Register(t, "http2", runHTTP2Backend(t, "http2", report))
	p.Define(t, &pb.Service{Name: "http2", Protocol: pb.Protocol_PROTOCOL_HTTP2})
	hash := g.hash()
	for _, s := range []struct{ name, policy string }{{"ring", "RING_HASH"}, {"maglev", "MAGLEV"}} {
		for n := range 2 + g.IntN(4) {
			p.Register(t, s.name, runRawBackend(t, fmt.Sprint(s.name, n), report), func(in *pb.Instance) { in.Weight = 50 << g.IntN(3) })
		}
		p.Resilient(t, s.name, fromText(t, &pb.Resilience{}, fmt.Sprintf("balance {policy: BALANCE_POLICY_%s hash {%s}}", s.policy, hash)))
	}
}

func (p *enginePair) addRoutes(t *testing.T, g generator) {
	p.Resource(t, `route {name: "ready" hosts: "ready" redirect {path: "/ready" status: 301}}`)
	p.Resource(t, `route {name: "rest" hosts: "*" priority: -2 service: %q match {except {host_patterns: "other.*"}}}`,
		g.oneOf("ring", "maglev"))
	for n := 0; n < 40; {
		text := g.route(fmt.Sprint("r", n))
		if op, _, err := registry.PutRouteOp(p.View(), fromText(t, &pb.Route{}, text), 0, registry.Write{}); err == nil {
			p.Write(t, op, nil)
			t.Log(text)
			if g.IntN(2) == 0 {
				p.addTransform(t, g, fmt.Sprint("r", n))
			}
			n++
		}
	}
	p.addTransform(t, g, "rest")
}

func (p *enginePair) addTransform(t *testing.T, g generator, route string) {
	text := fmt.Sprintf("transform {name: %q target {kind: ROUTE name: %[1]q} %s}", route, g.transform())
	t.Log(text)
	p.Resource(t, "%s", text)
}

func (p *enginePair) addGateways(t *testing.T, g generator) {
	certificate := issuedFiles(t.TempDir(), testca.New(), "shop.example")
	for n := range generatedListeners {
		settings := g.listener(n)
		for _, engine := range []string{"envoy", "builtin"} {
			l := fromText(t, &pb.GatewayListener{}, fmt.Sprintf(`name: "l%d" address: "127.0.0.1" port: %d %s`, n, freePort(t), settings))
			if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS {
				l.Certificates = []*pb.ServedCertificate{certificate}
			}
			p.listeners[engine] = append(p.listeners[engine], l)
		}
	}
	for name, listeners := range p.listeners {
		p.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{Name: name, Listeners: listeners}}})
	}
}

// observe sends a request on a new connection.
func (p *enginePair) observe(t *testing.T, engine string, q rawRequest) observation {
	l, v, scheme, o := p.listeners[engine][q.listener], visitor{from: q.from}, "http", observation{}
	if l.GetProxyProtocol() {
		v.prelude = claiming("198.51.100.1")
	}
	if len(l.GetCertificates()) > 0 {
		if v.tls, scheme = anyServer(), "https"; q.protocol == "HTTP/2" {
			v.tls.NextProtos = []string{"h2"}
		}
	}
	conn, err := v.dial(localAddress(int(l.GetPort())))
	if err != nil {
		return observation{"status": err.Error()}
	}
	defer conn.Close()
	if q.protocol == "HTTP/2" {
		err = q.overHTTP2(conn, scheme, o)
	} else {
		err = q.overHTTP1(conn, o)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%s does not respond to %v", engine, q)
	} else if err != nil {
		o.add("status", hungUp)
	}
	if received := p.received.Swap(nil); received != nil {
		maps.Copy(o, *received)
	}
	o.mask(p.listeners[engine])
	return o
}

// mask replaces the values that would also differ between two Envoys.
func (o observation) mask(listeners []*pb.GatewayListener) {
	if _, err := http.ParseTime(o["header date"]); err == nil {
		o["header date"] = "a date"
	}
	if len(o["backend header x-request-id"]) == 36 {
		o["backend header x-request-id"] = "a UUID"
	}
	for _, l := range listeners {
		if location, ok := o["header location"]; ok {
			o["header location"] = strings.Replace(location, fmt.Sprint(":", l.GetPort()), ":"+l.GetName(), 1)
		}
	}
}
