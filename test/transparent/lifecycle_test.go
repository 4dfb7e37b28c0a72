package transparent

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"supercluster/test/testutil/netns"
	"supercluster/test/testutil/wait"
)

// The sidecar goes through the life of a pod that starts before the controller has written its records.
func TestLifecycle_Sidecar(t *testing.T) { onEachEngine(t, testLifecycleSidecar) }

func testLifecycleSidecar(r *rig) {
	dc := r.newRegion("dc1")
	pod, node := dc.newHost(), r.bareHost()
	status := func(path string) func() string { return node.get(pod.at4(15021) + path) }
	pod.sh("mkdir -m 755 bin; umask 077; supercluster proxy install bin; bin/supercluster proxy install bin")
	dc.sh("umask 077; supercluster token create --timeout 1m pod --service other > pod.token; chown %d pod.token", proxyUID)
	const instance = `{kind: instance, namespace: shop, service: web, id: web-0, address: %s, port: 8080, sidecar_port: 15008}`
	pod.redirect()
	pod.Env = append(pod.Env, "HOME=")
	proxy := pod.start(netns.AsUser(proxyUID, "bin/supercluster", "proxy", "run", "web-0", "-n", "shop", "--service", "web", "--instance", "web-0",
		"--engine", r.engines.caller,
		"--token-file", "pod.token", "--transparent", "--status-listen", ":15021", "--min-drain", "0s", "--drain-timeout", "1h", "--probes",
		`{"http": {"httpGet": {"port": 8080}, "timeoutSeconds": 30}, "tcp": {"tcpSocket": {"port": 25}, "timeoutSeconds": 30}}`)...)
	r.await("^503 waiting for a binding", status("/ready"))
	r.await(`cannot run as service "web"`, proxy.Output)
	r.Want("^200", status("/live")())
	dc.apply("{kind: namespace, name: shop}\n---\n"+instance, node.IP4) // the address of an earlier pod
	dc.sh("umask 077; supercluster token create --timeout 1m web --service web -n shop > new.token; chown %d new.token; mv new.token pod.token", proxyUID)
	r.await("^200", status("/ready"))
	dc.apply(instance, pod.IP4)

	pod.serveTCP("127.0.0.1:25", "private")
	r.Want("^503 .*refused", status("/probe/tcp")())
	pod.serveHTTP(":8080", "web")
	r.Want("^200 ok\n$", status("/probe/http")())
	r.Want("^200 ok\n$", node.get(pod.at6(15021)+"/probe/http")())

	r.await("^200 web", node.get(pod.at4(15008)))
	open := node.awaitKeptAlive(pod.at4(8080))
	r.Want("cannot find the secret", pod.try("%s", strings.Join(netns.AsUser(proxyUID+1, "supercluster proxy drain --timeout 1m"), " ")))
	pod.sh("supercluster proxy drain --timeout 1m")
	r.Want("^503 draining", status("/ready")())
	r.await("^200 close=true", open)
	r.Want("^200 web", node.get(pod.at4(8080))())

	// The application makes a last call, whose connection is never closed.
	node.serveTCP(":25", "outside")
	pod.holdOpen(node.at4(25), "outside")()
	r.Must(proxy.Cmd.Process.Signal(syscall.SIGTERM))
	wait.For(r.T, patience, "the sidecar to exit", proxy.Exited)
}

// awaitGoAway sends HTTP/2 requests, which must all succeed, until the client has opened a second connection.
func (h *host) awaitGoAway(address string) {
	h.Helper()
	var dials atomic.Int32
	transport := &http.Transport{Protocols: &http.Protocols{}, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		dials.Add(1)
		return h.Dial(ctx, network, address)
	}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	wait.For(h.T, patience, "a second connection", func() bool {
		req, err := http.NewRequestWithContext(h.Context(), http.MethodGet, "http://web", nil)
		h.Must(err)
		res, err := transport.RoundTrip(req)
		h.Must(err)
		h.Must(res.Body.Close())
		h.Want("^200", res.Status)
		return dials.Load() > 1
	})
}

func TestLifecycle_InvalidFlags(t *testing.T) {
	h := newRig(t).bareHost()
	const sidecar = "run a --service web --transparent "
	for _, c := range [][2]string{
		{"run a --transparent", "requires --service"},
		{sidecar + "--engine builtin -- --concurrency 1", "only valid for Envoy"},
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
		h.Want("(?s)"+c[1]+".*failed: exit status", h.try("supercluster proxy %s", c[0]))
	}
}
