package grpcclients

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"supercluster/internal/testutil/testxds"
	"supercluster/internal/testutil/wait"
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
	m.serve("staging", "web", "web", 100)
	m.serve("staging", "next", "next", 100)
	m.serve("staging", "pair", "pair", 200, 100)
	envoy, callers := m.sidecar(), map[string]caller{}
	for _, language := range languages {
		callers[language] = m.client(t, language)
	}
	for seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(from []string) string { return from[random.IntN(len(from))] }
		m.put(`resilience {name: "pair" target {kind: SERVICE name: "pair"} %s}`, pick(resilience))
		m.put(`fault {name: "f" target {kind: ROUTE name: "r0"} status: 401 percent: %s}`, pick([]string{"50", "100"}))
		var routes []string
		for n := range 10 {
			path, action := pick(paths), pick(actions)
			if n == 0 { // a client ignores the fault of a route that fails anyway
				action = `service: "next"`
			}
			whole := strings.HasPrefix(path, "prefix") && random.IntN(2) == 0
			routes = append(routes, fmt.Sprintf(`route {name: "r%d" hosts: %q priority: %d whole_segments: %t match {%s %s} %s}`,
				n, pick(hosts), random.IntN(2), whole, path, pick(conditions), action))
			m.put("%s", routes[n])
		}
		m.put(`route {name: "marker" hosts: ["web", "alias"] priority: 2 prefix: "/seed.N%d/" answer {status: 400}}`, seed)
		for _, host := range hosts {
			envoy.await(t, host, seed)
			for _, language := range languages {
				callers[language].await(t, host, seed)
			}
			for _, method := range methods {
				for _, user := range users {
					if difference := compare(envoy, callers, host+" "+method+" x-key=k# "+user); difference != "" {
						t.Fatalf("seed %d: %s\n%s", seed, difference, strings.Join(routes, "\n"))
					}
				}
			}
		}
		m.requireNoRejections(t)
	}
}

// await waits until the marker of a seed, which is written last, has arrived.
func (c caller) await(t *testing.T, host string, seed uint64) {
	t.Helper()
	wait.For(t, testxds.Patience, fmt.Sprintf("seed %d at %s", seed, host), func() bool {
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
