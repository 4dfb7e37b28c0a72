package grpcclients

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// The parts of generated routes, policies and calls. They overlap, so that the order of routes matters.
var (
	hosts = []string{"web", "alias"}
	paths = []string{
		``, `starts_with: "/shop.Ca"`, `prefix: "/shop.Cart"`, `prefix: "/shop.Cart/"`, `prefix: "/shop.Cart/Get"`, `path: "/shop.Cart/Get"`,
		`regex: "/shop\\.Pay/Get|.*/Put"`, `regex: "(?i)/SHOP\\.\\w+/get.*"`,
	}
	conditions = []string{
		``, ``, ``, `methods: ["GET", "POST"]`, `methods: "PUT"`, `headers {key: "x-user" value: "ann"}`, `query {key: "a" value: "1"}`,
		`header_patterns {key: "x-user" value: "ann|bob"}`, `header_patterns {key: "x-user" value: ".*"}`, `host_pattern: "al.*"`,
		`except {header_patterns {key: "x-user" value: "a.*"}}`, `except {header_patterns {key: "x-user" value: ".*"}}`,
		`except {methods: "POST"}`, `except {host_patterns: "web"}`, `clients: "127.0.0.1"`, `headers {key: "content-type" value: "text/plain"}`,
		`header_patterns {key: "user-agent" value: ".*bot.*"}`, `except {header_patterns {key: "user-agent" value: "grpc-.*"}}`,
	}
	actions = []string{
		`service: "next"`, `service: "next"`, `service: "web"`, `service: "pair"`, `service: "later"`, `answer {status: 403}`,
		`answer {status: 204}`, `redirect {host: "b.example"}`, `backends [{service: "web" weight: 2}, {service: "next"}]`,
		`backends [{service: "next"}, {status: 429}, {service: "web" weight: 0}]`, `backends [{service: "later"}, {service: "web"}]`,
	}
	resilience = []string{
		`balance {policy: BALANCE_POLICY_ROUND_ROBIN}`, `balance {hash {header: "x-key"}}`, `timeouts {total {seconds: 20}}`,
		`retry {on: RETRY_ON_INTERNAL backoff {nanos: 1000000}} bounds {requests: 100}`, `outliers {ratio: 50} balance {zone_aware: true}`,
	}
	methods = []string{"/shop.Cart/Get", "/shop.Cart/GetAll", "/shop.Carts/Put", "/shop.Pay/Get", "/other.Api/List"}
	users   = []string{"", "x-user=ann", "x-user=anna", "x-user=bob"}
)

func TestRealGRPCClients_LikeEnvoy(t *testing.T) { testLikeEnvoy(t, 2, "grpc-go", "python") }

// testLikeEnvoy replaces the routes and policies for each seed, and compares the running clients with a sidecar.
func testLikeEnvoy(t *testing.T, seeds uint64, languages ...string) {
	m := startMesh(t)
	m.serve("default", "web", "prod", 100)
	m.serveBackends("")
	envoy, callers := m.sidecar(), map[string]caller{}
	for _, language := range languages {
		callers[language] = m.client(t, language)
	}
	for seed := range seeds {
		m.generate(seed, hosts).check(t, envoy, callers)
		m.requireNoRejections(t)
	}
}

// serveBackends creates the services that generated routes name. The IDs of their instances start with a prefix.
func (m mesh) serveBackends(prefix string) {
	m.serve(m.namespace, "web", prefix+"web", 100)
	m.serve(m.namespace, "next", prefix+"next", 100)
	m.serve(m.namespace, "pair", prefix+"pair", 200, 100)
}

// generated is the routes of a seed, and the targets to call.
type generated struct {
	seed            uint64
	routes, targets []string
	users           []string
}

// generate replaces the routes and policies.
func (m mesh) generate(seed uint64, hosts []string) generated {
	g := generated{seed: seed, users: users, targets: slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return host == "*" })}
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	m.put(`resilience {name: "pair" target {kind: SERVICE name: "pair"} %s}`, pick(resilience))
	m.put(`fault {name: "f" target {kind: ROUTE name: "r0"} status: 401 percent: %s}`, pick([]string{"50", "100"}))
	for n := range 5 * len(hosts) {
		path, action := pick(paths), pick(actions)
		if n == 0 { // a client ignores the fault of a route that fails anyway
			action = `service: "next"`
		}
		whole := strings.HasPrefix(path, "prefix") && random.IntN(2) == 0
		g.routes = append(g.routes, fmt.Sprintf(`route {name: "r%d" hosts: %q priority: %d whole_segments: %t match {%s %s} %s}`,
			n, pick(hosts), random.IntN(2), whole, path, pick(conditions), action))
		m.put("%s", g.routes[n])
	}
	m.put(`route {name: "marker" hosts: ["%s"] priority: 2 prefix: "/seed.N%d/" answer {status: 400}}`, strings.Join(g.targets, `", "`), seed)
	return g
}

// check compares clients with a sidecar, once all have the routes.
func (g generated) check(t *testing.T, envoy caller, callers map[string]caller) {
	t.Helper()
	for _, host := range g.targets {
		envoy.await(t, "Envoy", host, g.seed)
		for language, c := range callers {
			c.await(t, language, host, g.seed)
		}
		for _, method := range methods {
			for _, user := range g.users {
				if difference := compare(envoy, callers, host+" "+method+" x-key=k# "+user); difference != "" {
					t.Fatalf("seed %d: %s\n%s", g.seed, difference, strings.Join(g.routes, "\n"))
				}
			}
		}
	}
}

// await waits until the marker of a seed, which is written last, has arrived.
func (c caller) await(t *testing.T, who, host string, seed uint64) {
	t.Helper()
	wait.For(t, testxds.Patience, fmt.Sprintf("seed %d at %s in %s", seed, host, who), func() bool {
		return c.shares(fmt.Sprintf("%s /seed.N%d/Get", host, seed), 1)["Internal"] == 1
	})
}

// compare describes how a client differs from Envoy in a call. It starts with small samples, and takes larger ones while they
// differ, which may be by chance or because a client is still connecting to a new backend.
func compare(envoy caller, callers map[string]caller, call string) string {
	wanted := []shares{envoy.shares(call, 8)}
	for language, c := range callers {
		for n, count := range []int{8, 200, 600, 2000} {
			if n == len(wanted) {
				wanted = append(wanted, envoy.shares(call, count))
			}
			got, want := c.shares(call, count), wanted[n]
			if got.like(want) && (n > 0 || len(want) == 1) {
				break
			}
			if count == 2000 || got["DeadlineExceeded"] > 0 {
				return fmt.Sprintf("%s has the results %v in %s, and %v in Envoy", call, got, language, want)
			}
		}
	}
	return ""
}
