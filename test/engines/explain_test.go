package engines

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/scale"
	"supercluster/xds/ir"
	"supercluster/xds/routing/explain"
)

// Both engines select the route, forward the path, and redirect or reject as `explain route` says, on listeners with
// every path setting.
func TestEngines_DecideAsExplained(t *testing.T) {
	envoyBinary(t)
	needLoopbackAddresses(t)
	seeds := uint64(scale.Seeds(t, 4))
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			compareWithExplain(t, generator{rand.New(rand.NewPCG(seed, 1))})
		})
	}
}

func compareWithExplain(t *testing.T, g generator) {
	const requests, maxFailures = 400, 5
	p := runExplainedPair(t, g)
	routed, failures := map[string]int{}, 0
	for n := 0; n < requests && failures < maxFailures; n++ {
		q := g.explainableRequest()
		for _, engine := range []string{"envoy", "builtin"} {
			l := p.listeners[engine][q.listener]
			d, o := p.explain(engine, q), p.observe(t, engine, q)
			want, got := p.predicted(engine, q, d), outcomeOf(o)
			if strings.Contains(want.target, "${") { // a variable that only a proxy knows
				want.target = got.target
			}
			if got == want && got.route != "" {
				routed[engine]++
			} else if got != want && (engine != "envoy" || !envoyMayDiffer(q, l, want, got)) {
				failures++
				t.Errorf("%v\non the listener %v:\n%s: %+v, explain: %+v from %v", q, l, engine, got, want, d.Warnings)
			}
		}
	}
	if failures == 0 && min(routed["envoy"], routed["builtin"]) < requests/10 {
		t.Errorf("too few of %d requests matched a route: %v", requests, routed)
	}
}

// runExplainedPair starts both engines with routes that name themselves in the response header x-route.
func runExplainedPair(t *testing.T, g generator) *enginePair {
	p := &enginePair{registryOf: newRegistry(t), listeners: map[string][]*pb.GatewayListener{}}
	p.addServices(t, g)
	p.Resource(t, `route {name: "ready" hosts: "ready" redirect {path: "/ready" status: 301}}`)
	for n := 0; n < 40; {
		name := fmt.Sprint("r", n)
		text := strings.Replace(g.route(name), `"missing"`, `"single"`, 1)
		text = strings.Replace(text, `"http2"`, `"single"`, 1) // that backend rejects invalid escapes
		op, _, err := registry.PutRouteOp(p.View(), fromText(t, &pb.Route{}, text), 0, registry.Write{})
		if err != nil {
			continue
		}
		t.Log(text)
		p.Write(t, op, nil)
		p.Resource(t, `transform {name: %q target {kind: ROUTE name: %[1]q} response {headers {set {key: "x-route" value: %[1]q}}}}`, name)
		if g.IntN(40) == 0 { // its hosts then reject ambiguous paths
			p.Resource(t, `access {name: %q target {kind: ROUTE name: %[1]q} allow {clients: "0.0.0.0/0"}}`, name)
		}
		n++
	}
	p.runGateways(t, g)
	return p
}

// explainableRequest returns a request that the flags of `explain route` can describe. They have no protocol, so it
// uses one that can carry the target.
func (g generator) explainableRequest() rawRequest {
	q := rawRequest{
		listener: g.IntN(generatedListeners), from: g.oneOf("127.0.0.1", "127.0.0.2"), host: g.host(), target: g.target(),
		protocol: g.oneOf("HTTP/1.1", "HTTP/1.1", "HTTP/2"), method: g.oneOf("GET", "GET", "POST", "PUT"),
	}
	if invalidEscape.MatchString(q.target) {
		q.protocol, q.target = "HTTP/1.1", ir.ASCIIPath(q.target)
	} else if ir.ASCIIPath(q.target) != q.target {
		q.protocol = "HTTP/2"
	}
	for range g.IntN(4) {
		q.headers = append(q.headers, g.oneOf("X-A: 1", "x-a: 1", "x-a: 2", "x-a: 1,2", "x-a: ", "X_A: 1", "Cookie: sid=1", "Cookie: a=b"))
	}
	if q.from == "127.0.0.2" && q.protocol != "HTTP/2" && g.IntN(3) == 0 { // explain assumes a trusted peer
		q.headers = append(q.headers, "X-Forwarded-Proto: "+g.oneOf("http", "https"))
	}
	return q
}

// explain decides as the handler of ExplainRoute does.
func (p *enginePair) explain(engine string, q rawRequest) explain.Decision {
	v, in, l := p.View(), registry.NamespaceOf("default", "default"), p.listeners[engine][q.listener]
	asked := ir.Request{
		Host: q.host, Method: q.method, Path: q.target, Headers: map[string]string{}, Listener: l.GetName(), Client: netip.MustParseAddr(q.from),
	}
	if l.GetProxyProtocol() {
		asked.Client = netip.MustParseAddr("198.51.100.1")
	}
	for _, line := range q.headers {
		name, value, _ := strings.Cut(strings.ToLower(line), ": ")
		if earlier, ok := asked.Headers[name]; ok {
			value = earlier + "\n" + value
		}
		asked.Headers[name] = value
	}
	var routes []*pb.Route
	for r := range v.Routes(in.Tenant, in.Namespace) {
		routes = append(routes, r.Route)
	}
	gateway, _ := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: engine})
	return explain.Scope{View: v, Gateway: gateway.Message, Namespace: in, Routes: slices.Values(routes)}.Decide(asked)
}

// routingOutcome has either the route of a request or the status of a response without one. target is a location, or
// what the backend received.
type routingOutcome struct{ route, status, target string }

var (
	hostInLocation = regexp.MustCompile(`(?i)shop\.example(:/)?`)
	envoyWarning   = regexp.MustCompile(`Envoy returns (\d+)(?: to (\S+))?`)
)

func outcomeOf(o observation) routingOutcome {
	// Neither the case of a host nor an empty port changes a URL.
	location := hostInLocation.ReplaceAllStringFunc(o["header location"], func(host string) string {
		return strings.ToLower(strings.Replace(host, ":", "", 1))
	})
	switch {
	case o.rejected():
		return routingOutcome{status: "400"}
	case o["header x-route"] == "" || o.replied("307", "403"):
		return routingOutcome{status: o["status"], target: location}
	}
	return routingOutcome{route: o["header x-route"], target: location + o["backend target"]}
}

func (p *enginePair) predicted(engine string, q rawRequest, d explain.Decision) routingOutcome {
	warnings, masked := strings.Join(d.Warnings, "\n"), observation{"header location": d.Result}
	masked.mask(p.listeners[engine])
	result := masked["header location"]
	switch refusal := envoyWarning.FindStringSubmatch(warnings); {
	case refusal != nil && engine == "envoy":
		return routingOutcome{status: refusal[1], target: refusal[2]}
	case d.Rejection != nil || strings.HasPrefix(warnings, "proxies return 400"):
		return routingOutcome{status: "400"}
	case d.Listener.GetRedirectHttps():
		return routingOutcome{status: "301", target: result}
	case len(d.Matches) == 0:
		return routingOutcome{status: "404"}
	case d.Matches[0].Rule.GetAnswer() != nil:
		return routingOutcome{route: d.Matches[0].Name, target: result}
	}
	return routingOutcome{route: d.Matches[0].Name, target: cmp.Or(result, q.target)}
}

// envoyMayDiffer reports whether one of the acceptedDifferences applies, in which explain follows the built-in proxy.
func envoyMayDiffer(q rawRequest, l *pb.GatewayListener, want, got routingOutcome) bool {
	stricter := ambiguousHost.MatchString(q.host) || strings.Contains(q.target, "%%32e") ||
		strings.Contains(q.target, ";") && (strings.Contains(q.target, "%00") || l.GetKeepSlashes() && invalidEscape.MatchString(q.target))
	return want.status == "400" && stricter ||
		escapedDots.MatchString(q.target) ||
		l.GetNormalizeSlashes() && onlySlashes(q.target) ||
		l.GetKeepSlashes() && l.GetRedirectHttps() && got.status == "301" &&
			(oddSlashes.MatchString(q.target) || invalidEscape.MatchString(q.target)) ||
		got.route == want.route && got.target+"?" == want.target
}
