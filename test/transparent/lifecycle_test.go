package transparent

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"supercluster/internal/testutil/netns"
	"supercluster/internal/testutil/wait"
	"supercluster/region/record"
)

// The sidecar goes through the life of a pod that starts before the controller has written its records.
func TestLifecycle_Sidecar(t *testing.T) {
	r := newRig(t)
	dc := r.newRegion("dc1")
	pod, node := dc.newHost(), r.bareHost()
	status := func(path string) func() string { return node.get(pod.at4(15021) + path) }
	pod.sh("mkdir -m 755 bin; umask 077; supercluster proxy install bin; bin/supercluster proxy install bin")
	dc.sh("umask 077; supercluster token create --timeout 1m pod --service other > pod.token; chown %d pod.token", proxyUID)
	const instance = `{kind: instance, namespace: shop, service: web, id: web-0, address: %s, port: 8080, sidecar_port: 15008}`
	pod.redirect()
	pod.env = append(pod.env, "HOME=")
	proxy := pod.start(netns.AsUser(proxyUID, "bin/supercluster", "proxy", "run", "web-0", "-n", "shop", "--service", "web", "--instance", "web-0",
		"--token-file", "pod.token", "--transparent", "--status-listen", ":15021", "--min-drain", "0s", "--drain-timeout", "1h", "--probes",
		`{"http": {"httpGet": {"port": 8080}, "timeoutSeconds": 30}, "tcp": {"tcpSocket": {"port": 25}, "timeoutSeconds": 30}}`)...)
	r.await("^503 waiting for a binding", status("/ready"))
	r.await(`cannot run as service "web"`, proxy.Output)
	r.want("^200", status("/live")())
	dc.apply("{kind: namespace, name: shop}\n---\n"+instance, node.IP4) // the address of an earlier pod
	dc.sh("umask 077; supercluster token create --timeout 1m web --service web -n shop > new.token; chown %d new.token; mv new.token pod.token", proxyUID)
	r.await("^200", status("/ready"))
	dc.apply(instance, pod.IP4)

	pod.serveTCP("127.0.0.1:25", "private")
	r.want("^503 .*refused", status("/probe/tcp")())
	pod.serveHTTP(":8080", "web")
	r.want("^200 ok\n$", status("/probe/http")())
	r.want("^200 ok\n$", node.get(pod.at6(15021)+"/probe/http")())

	r.await("^200 web", node.get(pod.at4(15008)))
	open := node.awaitKeptAlive(pod.at4(8080))
	r.want("cannot find the secret", pod.try("%s", strings.Join(netns.AsUser(proxyUID+1, "supercluster proxy drain --timeout 1m"), " ")))
	pod.sh("supercluster proxy drain --timeout 1m")
	r.want("^503 draining", status("/ready")())
	r.await("^200 close=true", open)
	r.want("^200 web", node.get(pod.at4(8080))())

	// The application makes a last call, whose connection is never closed.
	node.serveTCP(":25", "outside")
	pod.holdOpen(node.at4(25), "outside")()
	r.must(proxy.Cmd.Process.Signal(syscall.SIGTERM))
	wait.For(t, patience, "the sidecar to exit", proxy.Exited)
}

func TestLifecycle_Edge(t *testing.T) {
	r := newRig(t)
	dc := r.newRegion("dc1")
	dc.serveHTTP(":8080", "web")
	dc.sh("supercluster service register --timeout 1m web --id web-1 --address %s --port 8080", dc.IP4)
	dc.apply(`{kind: route, name: web, hosts: [web], backends: [{service: web}]}`)
	for n, engine := range []string{"envoy", "builtin"} {
		listen, status := dc.at4(10000+n), fmt.Sprint("127.0.0.1:", 15021+n)
		dc.start("supercluster", "proxy", "run", engine, "--engine", engine, "--listen", listen, "--status-listen", status)
		r.await("^200", dc.get(status+"/ready"))
		open := dc.awaitKeptAlive(listen)
		dc.sh("supercluster proxy drain --timeout 1m --status %s", status)
		r.want("^503 draining", dc.get(status+"/ready")())
		r.await("^200 close=true", open)
		r.want("^200 close=true", dc.keptAlive(listen)())
		dc.awaitGoAway(listen)
	}
}

// The token of a sidecar cannot read the instance, so only Envoy knows the port.
func TestLifecycle_SidecarPortInUse(t *testing.T) {
	r := newRig(t)
	dc := r.newRegion("dc1")
	h := dc.newHost()
	h.serveTCP(h.at4(15008), "other")
	dc.apply(`{kind: instance, service: db, id: db-1, address: %s, port: 3306, sidecar_port: 15008}`, h.IP4)
	h.startProxy("db-1", "db", "--instance", "db-1", "--status-listen", ":15021")
	r.await("^503 .*already in use", h.get("127.0.0.1:15021/ready"))
}

// awaitGoAway sends HTTP/2 requests, which must all succeed, until the client has opened a second connection.
func (h *host) awaitGoAway(address string) {
	h.t.Helper()
	var dials atomic.Int32
	transport := &http.Transport{Protocols: &http.Protocols{}, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		dials.Add(1)
		return h.Dial(ctx, network, address)
	}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	wait.For(h.t, patience, "a second connection", func() bool {
		req, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "http://web", nil)
		h.must(err)
		res, err := transport.RoundTrip(req)
		h.must(err)
		h.must(res.Body.Close())
		h.want("^200", res.Status)
		return dials.Load() > 1
	})
}

func TestLifecycle_InvalidFlags(t *testing.T) {
	h := newRig(t).bareHost()
	const sidecar = "run a --service web --transparent "
	for _, c := range [][2]string{
		{"run a --transparent", "requires --service"},
		{"run a --transparent --engine builtin --listen 127.0.0.1:80", "requires Envoy"},
		{"bootstrap a --grpc --service web --transparent", "only valid for Envoy"},
		{sidecar + "--listen 127.0.0.1:80", "cannot be used with --transparent"},
		{sidecar + "--upstream db=15001", "both use port 15001"},
		{sidecar + "--status-listen :15006", "both use port 15006"},
		{sidecar + "--status-listen 15021", "not host:port"},
		{sidecar + "--status-listen :9000 --envoy missing", "--exclude-inbound-port 9000"},
		{sidecar + "--probes {}", "requires --status-listen"},
		{"drain --status " + h.at4(15021), "not a loopback address"},
		{"drain", "cannot reach the proxy"},
		{"install missing", "cannot install"},
	} {
		h.want("(?s)"+c[1]+".*failed: exit status", h.try("supercluster proxy %s", c[0]))
	}
}

func TestLifecycle_WithoutLeader(t *testing.T) {
	r := newRig(t)
	r.must(r.newRegion("dc1").server.Kill()) // only its keys are used
	nodes := []*region{{host: r.bareHost()}, {host: r.bareHost()}, {host: r.bareHost()}}
	members := fmt.Sprintf("n0: %q, n1: %q, n2: %q", nodes[0].at4(8501), nodes[1].at4(8501), nodes[2].at4(8501))
	for n, g := range nodes {
		name := fmt.Sprint("n", n)
		g.sh("supercluster tls issue %s --host %s --out tls", name, g.IP4)
		own := strings.NewReplacer("node: n1", "node: "+name, "dc1-data", name, "tls/dc1", "tls/"+name, fmt.Sprintf("n1: %q", g.at4(8501)), members)
		r.must(os.WriteFile(r.path(name+".yaml"), []byte(own.Replace(fmt.Sprintf(serverConfig, "dc1", g.IP4))), 0o600))
		g.server = g.start("supercluster", "server", "--config", name+".yaml", "--bootstrap")
	}
	dc := nodes[2]
	dc.use(dc)
	dc.env = append(dc.env, "SUPERCLUSTER_CERT=tls/ops.pem", "SUPERCLUSTER_KEY=tls/ops.key")
	status := func() string { return dc.try("supercluster status -o json") }
	r.await(fmt.Sprintf(`"feature_level": *%d`, record.FeatureLevel), status)
	dc.newHost().sidecar("web-1", "web", "--connect", dc.at4(8502)) // creates the CA and the token
	r.must(nodes[0].server.Kill())
	r.must(nodes[1].server.Kill())
	r.await("failed: exit", func() string { return dc.try("supercluster service ls --level linearizable --timeout 2s") })

	servers := nodes[0].at4(8502) + "," + nodes[1].at4(8502) + "," + dc.at4(8502)
	dc.newHost().sidecar("web-1", "web", "--instance", "web-1", "-n", "default", "--status-listen", ":15021", "--server", servers)
	r.awaitReady(dc.newHost().startProxy("web-1", "web", "--instance", "unregistered", "--status-listen", ":15021"))
	for _, engine := range []string{"envoy", "builtin"} {
		edge := dc.newHost()
		edge.env = dc.env
		r.awaitReady(edge.start("supercluster", "proxy", "run", engine, "--engine", engine, "--listen", "127.0.0.1:80", "--server", servers))
	}
}
