package node

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testgrpc"
)

// twoMeshes are two regions. The caller web in dc1 has no local instances to call.
type twoMeshes struct {
	t        *testing.T
	all      *testdev.Regions
	dc1, dc2 meshRegion
	// outbound is the HTTP port of web's sidecar.
	outbound int
	db       meshInstance
	callDB   func() string
}

func needEnvoy(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	if envoyBinary() == "" && os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") == "" {
		t.Skip("SKIP: there is no Envoy: run `tools/install.sh --all`, or set ENVOY_BIN")
	}
}

func startTwoMeshes(t *testing.T, webFlags string) *twoMeshes {
	t.Helper()
	needEnvoy(t)
	d, _ := startRegions(t, 2, nil)
	m := &twoMeshes{t: t, all: d, dc1: meshRegion{d.All[0], t}, dc2: meshRegion{d.All[1], t}}
	m.outbound, m.db = m.dc1.port(), m.dc2.serve("db", "db-2", "")
	m.dc1.envoy("web-1 --service web --listen 127.0.0.1:%d %s", m.outbound, webFlags)
	m.callDB = meshCall(t, &http.Transport{}, m.outbound, "db")
	m.servedBy("db-2", "default", m.callDB)
	return m
}

// servedBy waits until an instance answers, and checks that it saw web of dc1 as its caller.
func (m *twoMeshes) servedBy(instance, tenant string, call func() string) {
	m.t.Helper()
	awaitText(m.t, "200 "+instance+" ", call)
	id := fmt.Sprintf("%x", m.dc1.Running().Identity.RegionID)
	if got := call(); !regexp.MustCompile(`URI=spiffe://` + id + `\.[^/]+/tenant/` + tenant + `/ns/default/service/web$`).MatchString(got) {
		m.t.Fatalf("the caller is not web of dc1: %s", got)
	}
}

// intentionsApply checks that db's sidecar tells the regions of its callers apart.
func (m *twoMeshes) intentionsApply() {
	m.t.Helper()
	local := m.dc2.as("default", "web", m.db.sidecar)
	for _, step := range []struct{ source, fromDC1, fromDC2 string }{
		{"web", "403 ", "403 "}, {"*@dc2", "200 ", "403 "}, {"web@dc1", "403 ", "200 "}, {"other", "200 ", "200 "},
	} {
		m.dc1.apply("{kind: intention, name: deny, source: %q, destination: db, action: deny}", step.source)
		awaitText(m.t, step.fromDC1, m.callDB)
		awaitText(m.t, step.fromDC2, local)
	}
}

func (m *twoMeshes) partition(cut bool) {
	if err := m.all.SetCut("dc1", "dc2", cut); err != nil {
		m.t.Fatal(err)
	}
}

func TestMeshRegions_Gateways(t *testing.T) { testMeshGateways(t) }

func testMeshGateways(t *testing.T) {
	tcpPort := meshRegion{t: t}.port()
	m := startTwoMeshes(t, fmt.Sprintf("--upstream cache=%d", tcpPort))
	dc1, dc2 := m.dc1, m.dc2
	m.intentionsApply()
	dc1.apply("{kind: mesh, name: all, target: {kind: tenant}, mtls: strict}\n---\n" +
		"{kind: service, name: rpc, protocol: grpc}\n---\n{kind: service, name: cache, protocol: tcp}")
	dc2.shows("service get cache", "tcp")
	dc2.serve("rpc", "rpc-2", "")
	dc2.serve("cache", "cache-2", "")

	// An instance of dc1 that is not ready has the same address, so dc2's cannot be called directly.
	dc1.do("service register db --id db-1 --address 127.0.0.1 --port %d --sidecar-port %d --check ttl:1h", m.db.app, m.db.sidecar)
	awaitText(t, "503 ", m.callDB)
	var kills []func()
	for _, id := range []string{"mgw-1", "mgw-2"} {
		port := dc2.port()
		kills = append(kills, dc2.envoy("%s --mesh-gateway --listen 127.0.0.1:%d", id, port))
		dc2.do("service register supercluster-mesh-gateway --id %s --address 127.0.0.1 --port %d --check tcp --check-interval 500ms --check-timeout 400ms", id, port)
	}
	dc1.shows("explain endpoint db", "through its mesh gateways (2 of 2 available)")
	dc2.shows("proxy ls", "mesh-gateway")
	m.servedBy("db-2", "default", m.callDB)
	m.intentionsApply()
	callTCP := meshCall(t, &http.Transport{DisableKeepAlives: true}, tcpPort, "cache")
	awaitText(t, "200 cache-2", callTCP)
	callRPC := healthOf(t, m.outbound, "rpc")
	awaitText(t, "SERVING", callRPC)
	awaitText(t, "404 ", meshCall(t, &http.Transport{}, m.outbound, "supercluster-mesh-gateway"))

	// Pooled connections reach a new instance, and leave one that drains (istio/istio#31549).
	withoutFailures(t, m.callDB, func() {
		third := dc2.serve("db", "db-3", "")
		awaitText(t, "200 db-3", dc2.as("default", "web", third.sidecar))
		dc2.do("service deregister db db-2 --drain 1h")
		awaitText(t, strings.Repeat("db-3", 20), func() (all string) {
			for range 20 {
				all += m.callDB()[4:8]
			}
			return all
		})
	})
	withoutFailures(t, m.callDB, func() {
		kills[0]()
		dc1.shows("explain endpoint db", "(1 of 2 available)")
	})
	// The instances are reachable on loopback, but must not be called directly (hashicorp/consul#9811).
	kills[1]()
	dc1.shows("explain endpoint db", "(0 of 2 available)")
	awaitText(t, "503 no healthy upstream", m.callDB)
	awaitText(t, "failed", callTCP)
	awaitText(t, "Unavailable", callRPC)
}

// healthOf returns a function that makes a gRPC call through a sidecar.
func healthOf(t *testing.T, port int, service string) func() string {
	t.Helper()
	conn := testgrpc.Dial(t, fmt.Sprint("127.0.0.1:", port), grpc.WithAuthority(service))
	return func() string {
		r, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
		return fmt.Sprint(r.GetStatus(), err)
	}
}

func TestMeshRegions_Warnings(t *testing.T) {
	d, _ := startRegions(t, 2, nil)
	dc1, dc2 := meshRegion{d.All[0], t}, meshRegion{d.All[1], t}
	says := func(r meshRegion, input, line, want string) {
		t.Helper()
		awaitText(t, want, func() string { _, remarks, _ := r.try(input, line); return "<" + remarks + ">" })
	}
	const intention = "{kind: intention, name: no-web, source: web, destination: db, action: deny}"
	dc1.apply(intention)
	says(dc1, "", "federation channel put all --class config --select route", `no channel sends intention "no-web" of namespace "default" to region "dc2"`)
	says(dc1, strings.ReplaceAll(intention, "web", "api"), "apply -f -", `no channel sends intention "no-api"`)
	says(dc1, "{kind: mesh, name: all, target: {kind: tenant}, default_action: deny}", "apply -f -", `no channel sends mesh "all"`)
	says(dc1, "", "federation channel put all --class config --select intention --select mesh", "<>")

	says(dc2, "", "federation import dc1 --select config", "<>")
	dc2.do("service register db --address 127.0.0.1 --port 1 --sidecar-port 2")
	says(dc2, "", "federation import dc1 --select config", "also select intention, mesh")
	says(dc2, "", "federation import dc1 --select intention --select mesh", "<>")

	for _, r := range []meshRegion{dc1, dc2} {
		r.do("tenant create shop")
		r.do("namespace create cart -t shop")
	}
	dc1.apply("{kind: mesh, tenant: shop, name: all, target: {kind: tenant}, default_action: deny}")
	says(dc1, "", "namespace federate cart --home dc1 -t shop", `tenant-wide mesh "all" applies only in region "dc1"`)
	dc2.do("service register db --address 127.0.0.1 --port 3 --sidecar-port 4 -t shop -n cart")
	says(dc2, "", "namespace federate cart --home dc1 -t shop", `enforce the intentions of region "dc1" only after this region has imported them`)

	says(dc2, "", "service register supercluster-mesh-gateway --address 127.0.0.1 --port 5 --sidecar-port 6", "is not valid for a mesh gateway")
	says(dc2, "", "proxy bootstrap g --mesh-gateway", "--listen: is required")
	says(dc2, "", "proxy bootstrap g --mesh-gateway --listen 127.0.0.1:1 --service web", "is not valid for a mesh gateway")
	says(dc2, "", "proxy bootstrap g --mesh-gateway --listen 127.0.0.1:1 --role edge", "with --mesh-gateway")
}
