package engines

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/callgraph"
	"supercluster/xds/resources"
)

// observedSidecar registers an instance and starts a sidecar that reports every second.
func observedSidecar(m *meshRig, service string, app int, listen string) *envoy {
	m.t.Helper()
	port := freePort(m.t)
	m.r.Register(m.t, service, app, withSidecarPort(port))
	e := m.sidecar(resources.EnvoyBootstrapOptions{Service: service, Instance: fmt.Sprint(app), Listen: listen},
		"--config-yaml", "stats_flush_interval: 1s", "--file-flush-interval-msec", "100")
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	m.AwaitSidecar(e.listen, registry.ServiceOf("", "", service))
	return e
}

// awaitGraph waits until the edges, as `SOURCE>DESTINATION`, have exactly these counts.
func awaitGraph(m *meshRig, want map[string]string) {
	m.t.Helper()
	req := &pb.GetServiceGraphRequest{Tenant: "default", Window: durationpb.New(time.Hour)}
	got := map[string]string{}
	done := func() bool {
		clear(got)
		for _, e := range callgraph.Merge([]*pb.GetServiceGraphResponse{m.Calls().Part(req, time.Now())}, "default", "dc1", m.ca.Trust()).GetEdges() {
			got[e.GetSource()+">"+e.GetDestination()] = fmt.Sprintf("tls=%t allowed=%d denied=%d audited=%d", e.GetEncrypted(), e.GetAllowed(), e.GetDenied(), e.GetAudited())
			if r := e.GetResponses(); r.GetP50() != nil {
				got[e.GetSource()+">"+e.GetDestination()] += fmt.Sprintf(" errors=%d/%d", r.GetErrors(), r.GetCount())
			}
			if p50 := e.GetResponses().GetP50(); e.GetSource() == "unlucky" && p50 != nil && p50.AsDuration() < 50*time.Millisecond {
				m.t.Fatalf("requests that take 60 ms have a median of %s", p50.AsDuration())
			}
		}
		return maps.Equal(got, want)
	}
	if !wait.Until(time.Minute, 20*time.Millisecond, done) {
		m.t.Fatalf("the graph is\n%q, want\n%q", got, want)
	}
}

// awaitLine waits until a sidecar has logged a call whose fields contain these texts.
func awaitLine(e *envoy, want map[string]string) {
	e.t.Helper()
	wait.For(e.t, patience, fmt.Sprint("a log line with ", want), func() bool {
		for line := range strings.Lines(e.output()) {
			var fields map[string]any
			matches := json.Unmarshal([]byte(line), &fields) == nil
			for name, text := range want {
				matches = matches && strings.Contains(fmt.Sprint(fields[name]), text)
			}
			if matches {
				return true
			}
		}
		return false
	})
}

// sendOnce writes to a new connection, and reads until the first byte or its end.
func sendOnce(t *testing.T, address string, config *tls.Config, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if config != nil {
		conn = tls.Client(conn, config)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, text); err == nil {
		_, _ = conn.Read(make([]byte, 1)) // a refusal ends the connection
	}
	return conn
}

// Sidecars count exactly by caller and outcome, and log what is denied or audited. It includes what other
// meshes were reported to miss: TCP connections that are closed (linkerd/linkerd2#13929) or still open,
// audits on both TCP and HTTP (kumahq/kuma#17141), the rule behind a denial (istio/istio#39802), and
// destinations outside the mesh (kiali/kiali#1314).
func TestEnvoy_ServiceGraph(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: waits for the periodic count of open calls")
	}
	envoyBinary(t)
	parallel(t)
	m := newMeshRig(t)
	configureBuiltin(t, func(c *proxy.Config) { c.ReportInterval = time.Second })
	hanging, protocols := make(chan struct{}), new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	app := testxds.ServeOn(t, &http.Server{
		Protocols: protocols, ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/forbidden":
				w.WriteHeader(http.StatusForbidden)
			case "/broken":
				<-time.After(60 * time.Millisecond)
				w.WriteHeader(http.StatusInternalServerError)
			case "/hang":
				close(hanging)
				<-r.Context().Done()
			case "/rpc":
				for name, values := range r.URL.Query() {
					w.Header()[name] = values
				}
				_, _ = io.WriteString(w, "reply")
			case "/stream":
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			}
		}),
	})
	m.r.Policy(t, &pb.Resource{Value: &pb.Resource_Service{Service: &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP}}})
	m.r.Policy(t, &pb.Resource{Value: &pb.Resource_Service{Service: &pb.Service{
		Name: "api", Ports: []*pb.Port{{Name: "rpc", Port: uint32(app), Protocol: pb.Protocol_PROTOCOL_GRPC}},
	}}})
	m.r.Register(t, "legacy", app)
	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	for _, service := range []string{"api", "db"} {
		m.Intend("stop-"+service, "evil", service, pb.IntentionAction_INTENTION_ACTION_DENY)
		m.Intend("watch-"+service, "old", service, pb.IntentionAction_INTENTION_ACTION_AUDIT)
	}
	outbound := fmt.Sprintf("127.0.0.1:%d", freePort(t))
	api, db := observedSidecar(m, "api", app, outbound), observedSidecar(m, "db", app, "")
	as := func(caller, service string) *tls.Config { return m.clientTLS(m.leaf(rigName(caller)), service) }
	const request = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"

	sendOnce(t, api.listen, as("streamer", "api"), "GET /stream HTTP/1.1\r\nHost: api\r\n\r\n")
	sendOnce(t, db.listen, as("old", "db"), request)
	sendOnce(t, db.listen, as("pool", "db"), request)
	for _, caller := range []*tls.Config{as("web", "db"), as("web", "db"), as("evil", "db"), nil, {InsecureSkipVerify: true}} {
		sendOnce(t, db.listen, caller, request).Close()
	}
	web := m.direct(api, as("web", "api"))
	for range 20 {
		web.awaitStatus("api", "/", http.StatusOK)
	}
	web.awaitStatus("api", "/forbidden", http.StatusForbidden)
	m.direct(api, as("evil", "api")).awaitStatus("api", "/admin", http.StatusForbidden)
	m.direct(api, as("old", "api")).awaitStatus("api", "/orders?token=hunter2", http.StatusOK)
	api.awaitStatus("api", "/", http.StatusOK)
	out := &envoy{t: t, listen: outbound, client: api.client}
	out.awaitStatus("legacy", "/", http.StatusOK)
	out.awaitStatus("api", "/", http.StatusOK) // both ends see it, and it counts once
	out.awaitStatus("legacy", "/broken", http.StatusInternalServerError)
	for range 3 {
		m.direct(api, as("unlucky", "api")).awaitStatus("api", "/broken", http.StatusInternalServerError)
	}
	impatient, err := tls.Dial("tcp", api.listen, as("impatient", "api"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(impatient, "GET /hang HTTP/1.1\r\nHost: api\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	<-hanging
	_ = impatient.Close()
	rpc := as("stub", "api")
	rpc.ServerName = "rpc." + rpc.ServerName
	// Only the first two are errors of a gRPC server.
	for _, query := range []string{"Grpc-Status=14", "Trailer:Grpc-Status=2", "Trailer:Grpc-Status=0", "Grpc-Status=5", ""} {
		m.direct(api, rpc).awaitStatus("api", "/rpc?"+query, http.StatusOK)
	}

	awaitGraph(m, map[string]string{
		"web>api": "tls=true allowed=21 denied=0 audited=0 errors=0/21", "web>db": "tls=true allowed=2 denied=0 audited=0",
		"evil>api": "tls=true allowed=0 denied=1 audited=0", "evil>db": "tls=true allowed=0 denied=1 audited=0",
		"old>api": "tls=true allowed=1 denied=0 audited=1 errors=0/1", "old>db": "tls=true allowed=1 denied=0 audited=1",
		">api": "tls=false allowed=1 denied=0 audited=0 errors=0/1", ">db": "tls=false allowed=0 denied=2 audited=0",
		"streamer>api": "tls=true allowed=1 denied=0 audited=0", "pool>db": "tls=true allowed=1 denied=0 audited=0",
		"api>legacy": "tls=false allowed=2 denied=0 audited=0 errors=1/2", "api>api": "tls=true allowed=1 denied=0 audited=0 errors=0/1",
		"unlucky>api": "tls=true allowed=3 denied=0 audited=0 errors=3/3", "impatient>api": "tls=true allowed=1 denied=0 audited=0 errors=1/1",
		"stub>api": "tls=true allowed=5 denied=0 audited=0 errors=2/5",
	})
	awaitLine(api, map[string]string{"mesh": "audited", "caller": "/service/old", "destination": "api", "path": "/orders", "intention": "watch-api"})
	awaitLine(api, map[string]string{"mesh": "denied", "caller": "/service/evil", "path": "/admin", "intention": "stop-api"})
	awaitLine(db, map[string]string{"mesh": "audited", "caller": "/service/old", "intention": "watch-db"})
	awaitLine(db, map[string]string{"mesh": "denied", "caller": "/service/evil", "reason": "stop-db"})
	awaitLine(db, map[string]string{"mesh": "denied", "intention": "(mtls)"})
	if log := api.output(); strings.Contains(log, "hunter2") || strings.Contains(log, "/service/web") {
		t.Errorf("the log has a query string or an allowed call:\n%s", log)
	}
}
