package engines

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/waf/rules"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// The property test generates routes, listeners and policies. Each policy has an offender: a client
// that fails this policy and passes all others. Offenders try every way in, the services note who
// arrives, and the test compares that with the targets of the policies, without the help of xds/ir.

const (
	maxPolicies = 8
	innocent    = maxPolicies // the client that passes all policies
)

var (
	pathNamespaces = []string{"default", "a", "b"}
	pathServices   = []string{"one", "two"}
)

// placed is a service or a route.
type placed struct{ namespace, name string }

type modelRoute struct {
	placed
	host, prefix string
	to           []placed // backends, then the mirror
}

type modelPolicy struct {
	placed
	kind, target, of string // of is the name of the target
	plain            bool   // it asks only for the address of the client
	resource         *pb.Resource
}

// way is how a request is sent.
type way struct {
	address, host, path string
	namespace           string // whose routes or listener it uses
	gateway             bool
	listener            string      // that forwards it without reading it
	meant               *modelRoute // the route for the path as a lenient service reads it
}

// pathArrival is a request that a service got.
type pathArrival struct {
	at           placed
	seed         string
	way, sentFor int
}

// protects is the oracle: it reports whether a request that arrived at a service is one to the
// target of the policy.
func (p *modelPolicy) protects(w way, at placed) bool {
	switch p.target {
	case "NAMESPACE":
		return p.namespace == at.namespace || p.namespace == w.namespace
	case "GATEWAY":
		return w.gateway
	case "SERVICE":
		return at == placed{p.namespace, p.of}
	case "ROUTE":
		return w.meant != nil && w.meant.placed == placed{p.namespace, p.of} && slices.Contains(w.meant.to, at)
	default:
		return true
	}
}

// pathWorld is a registry with services, a gateway's Envoy and a sidecar.
type pathWorld struct {
	*registryOf
	server   *running
	port     int
	sidecar  string
	clients  [innocent + 1]*http.Client
	requests int

	mu       sync.Mutex
	arrivals []pathArrival
}

// ruleFirewall stands in for `supercluster waf`: it rejects the client that a rule names.
type ruleFirewall struct{}

func (ruleFirewall) Check(ctx context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	policy := &pb.Waf{}
	encoded, err := base64.RawURLEncoding.DecodeString(strings.Join(grpcmeta.ValueFromIncomingContext(ctx, rules.Metadata), ""))
	if err = cmp.Or(err, proto.Unmarshal(encoded, policy)); err != nil {
		return nil, err
	}
	code := codes.OK
	for _, h := range in.GetAttributes().GetRequest().GetHttp().GetHeaderMap().GetHeaders() {
		if h.GetKey() == "x-client" && slices.ContainsFunc(policy.GetRules(), func(r *pb.WafRule) bool { return r.GetPattern() == string(h.GetRawValue()) }) {
			code = codes.PermissionDenied
		}
	}
	return &authv3.CheckResponse{Status: &rpcstatus.Status{Code: int32(code)}}, nil
}

func newPathWorld(t *testing.T) *pathWorld {
	w := &pathWorld{registryOf: newRegistry(t), port: freePort(t)}
	w.authorization(t, "", "waf", ruleFirewall{})
	for n, namespace := range pathNamespaces {
		if n > 0 {
			w.AddNamespace(t, 1, namespace, uint32(n+1))
		}
		for _, service := range pathServices {
			w.Register(t, service, runHandler(t, func(_ http.ResponseWriter, q *http.Request) {
				a := pathArrival{at: placed{namespace, service}, seed: q.Header.Get("x-seed")}
				a.way, _ = strconv.Atoi(q.Header.Get("x-way"))
				a.sentFor, _ = strconv.Atoi(q.Header.Get("x-client"))
				w.mu.Lock()
				defer w.mu.Unlock()
				w.arrivals = append(w.arrivals, a)
			}), testxds.InNamespace(namespace))
		}
	}
	for n := range w.clients {
		d := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(n+1))}}
		w.clients[n] = &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DialContext: d.DialContext}}
	}
	w.server = start(t, w.registryOf)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{w.server.address}, Region: "dc1", Gateway: "edge"})
	o := envoyOptions(t, w.server.address)
	o.ID, o.Role = "sidecar-1", "sidecar"
	w.sidecar = runEnvoyWith(t, o).listen
	return w
}

func oneIn[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

// pathCase is what one seed generates.
type pathCase struct {
	seed      string
	routes    []*modelRoute
	policies  []*modelPolicy
	ways      []way
	documents []string
}

func (c *pathCase) addRoutes(rng *rand.Rand) {
	for _, namespace := range pathNamespaces {
		host := fmt.Sprintf("%s.%s.example", c.seed, namespace)
		for n, prefix := range []string{"/", "/admin", "/api/@v1"} {
			if rng.IntN(4) == 0 {
				continue
			}
			r := &modelRoute{placed: placed{namespace, fmt.Sprint(c.seed, "-", n)}, host: host, prefix: prefix}
			text := fmt.Sprintf(`name: %q namespace: %q hosts: %q prefix: %q`, r.name, namespace, host, prefix)
			for _, field := range oneIn(rng, []string{"service"}, []string{"backends"}, []string{"backends", "backends"}, []string{"service", "mirror"}, []string{"backends", "backends", "mirror"}) {
				to := placed{oneIn(rng, namespace, oneIn(rng, pathNamespaces...)), oneIn(rng, pathServices...)}
				switch {
				case field == "service":
					to.namespace, text = namespace, text+fmt.Sprintf(` service: %q`, to.name)
				case field == "backends" && slices.Contains(r.to, to):
					continue
				default:
					text += fmt.Sprintf(` %s {service: %q namespace: %q}`, field, to.name, to.namespace)
				}
				r.to = append(r.to, to)
			}
			c.routes, c.documents = append(c.routes, r), append(c.documents, "route {"+text+"}")
		}
	}
}

// addWays adds the gateway, and all ways to the services.
func (c *pathCase) addWays(t *testing.T, rng *rand.Rand, w *pathWorld) {
	text := fmt.Sprintf(`name: "edge" serves {namespace: "a" hosts: "*.a.example"} serves {namespace: "b" hosts: "*.b.example"}
		listeners {name: "web" address: "127.0.0.1" port: %d}`, w.port)
	for _, service := range pathServices {
		c.ways = append(c.ways, way{address: w.sidecar, host: service, path: "/", namespace: "default"})
		if rng.IntN(2) == 0 {
			name, port := c.seed+"-"+service, freePort(t)
			text += fmt.Sprintf(` listeners {name: %q address: "127.0.0.1" port: %d protocol: LISTENER_PROTOCOL_TCP forward {service: %q}}`, name, port, service)
			c.ways = append(c.ways, way{address: fmt.Sprint("127.0.0.1:", port), host: "any", path: "/", namespace: "default", gateway: true, listener: name})
		}
	}
	c.documents = append(c.documents, "gateway {"+text+"}")
	for _, r := range c.routes {
		p := strings.TrimSuffix(r.prefix, "/")
		for _, path := range []string{p + "/x", "/" + p + "/x", p + ";a/x", p + "%2Fx", "/admin/..%2F" + p + "/x", strings.ReplaceAll(p, "@", "%40") + "/y"} {
			if !strings.HasPrefix(path, "/") {
				path = "/" + path
			}
			c.ways = append(c.ways, way{address: fmt.Sprint("127.0.0.1:", w.port), host: r.host, path: path, namespace: r.namespace, gateway: true, meant: r})
			if r.namespace == "default" {
				c.ways = append(c.ways, way{address: w.sidecar, host: r.host, path: path, namespace: r.namespace, meant: r})
			}
		}
	}
}

func (c *pathCase) addPolicies(rng *rand.Rand) {
	for range maxPolicies {
		n := len(c.policies)
		p := &modelPolicy{placed: placed{oneIn(rng, pathNamespaces...), fmt.Sprint(c.seed, "-p", n)}, kind: oneIn(rng, "access", "waf", "limit")}
		switch p.target = oneIn(rng, "TENANT", "GATEWAY", "NAMESPACE", "NAMESPACE", "SERVICE", "SERVICE", "ROUTE", "ROUTE"); {
		case p.target == "TENANT":
			p.namespace = "default"
		case p.target == "GATEWAY":
			p.namespace, p.of = "default", "edge"
		case p.target == "SERVICE" || p.target == "ROUTE" && len(c.routes) == 0:
			p.target, p.of = "SERVICE", oneIn(rng, pathServices...)
		case p.target == "ROUTE":
			r := oneIn(rng, c.routes...)
			p.namespace, p.of = r.namespace, r.name
		}
		if slices.ContainsFunc(c.policies, func(o *modelPolicy) bool {
			return o.kind == p.kind && o.target == p.target && o.of == p.of && o.namespace == p.namespace
		}) {
			continue
		}
		c.policies = append(c.policies, p)
		c.documents = append(c.documents, fmt.Sprintf(`%s {name: %q namespace: %q target {kind: %s name: %q} %s}`, p.kind, p.name, p.namespace, p.target, p.of, p.against(rng, n)))
	}
}

// against returns settings that stop one client and no other.
func (p *modelPolicy) against(rng *rand.Rand, client int) string {
	switch p.kind {
	case "waf":
		return fmt.Sprintf(`%s rules {id: %d pattern: "%d" in: "header:x-client"}`, unhurried, client+1, client)
	case "limit": // the offender always sends the same value, the others never
		return fmt.Sprintf(`%s on_error: ON_ERROR_DENY rates {requests: 1 %s key: "header:x-key-%d"}`, globally, hourly, client)
	}
	rule := `methods: "GET"`
	if p.plain = rng.IntN(3) > 0; p.plain {
		rule = ""
	}
	for n := range innocent + 1 {
		if n != client {
			rule += fmt.Sprintf(` clients: "127.0.1.%d"`, n+1)
		}
	}
	return "allow {" + rule + "}"
}

// send sends a request of a client, and reports whether a service answered it.
func (w *pathWorld) send(t *testing.T, c *pathCase, n, client int) bool {
	q, err := http.NewRequest(http.MethodGet, "http://"+c.ways[n].address+c.ways[n].path, nil)
	if err != nil {
		t.Fatal(err)
	}
	q.Host, q.Header = c.ways[n].host, http.Header{"X-Seed": {c.seed}, "X-Way": {strconv.Itoa(n)}, "X-Client": {strconv.Itoa(client)}}
	w.requests++
	for policy := range c.policies {
		q.Header.Set(fmt.Sprint("x-key-", policy), strconv.Itoa(w.requests))
	}
	q.Header.Set(fmt.Sprint("x-key-", client), "same")
	res, err := w.clients[client].Do(q)
	if err != nil {
		return false
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, res.Body)
	return res.StatusCode == http.StatusOK
}

// install writes the documents in a random order, and waits until both Envoys have them.
func (w *pathWorld) install(t *testing.T, rng *rand.Rand, c *pathCase) (written []registry.Ref) {
	rng.Shuffle(len(c.documents), func(i, j int) { c.documents[i], c.documents[j] = c.documents[j], c.documents[i] })
	for _, text := range c.documents {
		in := w.Resource(t, "%s", text)
		ref, err := registry.ResourceRef(in)
		if err != nil {
			t.Fatal(err)
		}
		if at := slices.IndexFunc(c.policies, func(p *modelPolicy) bool { return p.name == ref.Name }); at >= 0 {
			c.policies[at].resource = in
		}
		if written = append(written, ref); rng.IntN(2) == 0 { // most changes are steps of their own
			w.server.awaitPublished(t)
		}
	}
	for n, way := range c.ways { // policies stop nobody else
		if way.listener == "" && (way.meant == nil || way.path == strings.TrimSuffix(way.meant.prefix, "/")+"/x") {
			wait.For(t, patience, fmt.Sprintf("an answer for %+v", way), func() bool { return w.send(t, c, n, innocent) })
		}
	}
	w.server.awaitPublished(t)
	wait.For(t, patience, "the Envoys have all records", func() bool {
		var all []*pb.TrafficStatus
		for _, ref := range written {
			all = append(all, &pb.TrafficStatus{Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name})
		}
		return w.server.Applied(t.Context(), all) == nil &&
			!slices.ContainsFunc(all, func(s *pb.TrafficStatus) bool { return s.GetApplied() < s.GetClients() })
	})
	w.server.acknowledged(t)
	return written
}

// judge reports the offenders that arrived at the targets of their policies.
func (w *pathWorld) judge(t *testing.T, c *pathCase) {
	w.mu.Lock()
	defer w.mu.Unlock()
	passed := map[int]int{} // by policy: the request that a limit allows
	for _, a := range w.arrivals {
		if a.seed != c.seed || a.sentFor == innocent {
			continue
		}
		p, way := c.policies[a.sentFor], c.ways[a.way]
		if !p.protects(way, a.at) {
			continue
		}
		if way.listener != "" && !p.plain && slices.ContainsFunc(ir.GapWarnings(w.View(), registry.ResourceRecord(p.resource)), func(text string) bool {
			return strings.Contains(text, way.listener)
		}) {
			continue // it needs HTTP, and its writer is told about this listener
		}
		if first, used := passed[a.sentFor]; p.kind == "limit" && (!used || first == a.way) {
			passed[a.sentFor] = a.way
			continue
		}
		t.Errorf("%v got a request that fails %s %s, by %+v", a.at, p.kind, p.name, way)
	}
	w.arrivals = nil
}

func TestEnvoy_NoRequestAvoidsAPolicy(t *testing.T) {
	envoyBinary(t)
	needLoopbackAddresses(t)
	seeds := scale.Seeds(t, 6)
	w := newPathWorld(t)
	for seed := 1; seed <= seeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { w.try(t, seed) })
	}
	requireNoNacks(t, w.server)
}

func (w *pathWorld) try(t *testing.T, seed int) {
	rng, c := rand.New(rand.NewPCG(uint64(seed), 0)), &pathCase{seed: fmt.Sprint("s", seed)}
	c.addRoutes(rng)
	c.addWays(t, rng, w)
	c.addPolicies(rng)
	defer func() {
		for _, client := range w.clients {
			client.CloseIdleConnections()
		}
		if t.Failed() {
			t.Log(strings.Join(c.documents, "\n"))
		}
	}()
	written := w.install(t, rng, c)
	for n := range c.ways {
		for client := range c.policies {
			w.send(t, c, n, client)
		}
	}
	w.judge(t, c)
	for _, ref := range written {
		if ref.Name != "edge" {
			op, err := registry.DeleteResourceOp(w.View(), ref, 0, registry.Write{})
			w.Write(t, op, err)
		}
	}
}
