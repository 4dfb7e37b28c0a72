package sidecar

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
)

// The server restarts with another CA, so the proxy needs all three of its new files to connect again.
func TestProxyRun_FollowsRenewedTLSFiles(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		issue := func(dir string) {
			u.expect(0, "", "tls", "ca", "--out", dir)
			u.expect(0, "", "tls", "issue", "n1", "--host", "127.0.0.1", "--out", dir)
			u.expect(0, "", "tls", "issue", "ops", "--out", dir)
			u.expect(0, "", "tls", "issue", "edge", "--out", dir)
		}
		issue("tls")
		grpc, listen := "127.0.0.1:"+u.FreePort(), u.FreePort()
		u.Write("n1.yaml", fmt.Sprintf(`
node: n1
data-dir: data
members: {n1: "127.0.0.1:%s"}
listen: {grpc: %q, http: "127.0.0.1:%s", dns: "127.0.0.1:%s", probe: "127.0.0.1:%s", admin: "127.0.0.1:%s"}
tls: {cert: tls/n1.pem, key: tls/n1.key, client-ca: tls/ca.pem}
operators: [ops]
proxies: [edge=default]`, u.FreePort(), grpc, u.FreePort(), u.FreePort(), u.FreePort(), u.FreePort()))
		u.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + u.Group.Dir}
		connection := "--timeout 1m --server " + grpc + " --ca tls/ca.pem --cert tls/%[1]s.pem --key tls/%[1]s.key"
		operate := func(command string) { u.expect(0, "", strings.Fields(command+" "+fmt.Sprintf(connection, "ops"))...) }
		serve := func() *process {
			p := u.spawn(binary, "server", "--config", "n1.yaml", "--bootstrap")
			u.until("the server", func() bool {
				return u.command(binary, strings.Fields("service list "+fmt.Sprintf(connection, "ops"))...).Run() == nil
			})
			return p
		}
		node := serve()
		operate("service register web --address 127.0.0.1 --port " + u.serveHTTP(func(http.ResponseWriter, *http.Request) {}))
		u.sidecar(e.caller, "edge-"+u.namespace, connection+" --listen 127.0.0.1:%[2]s", "edge", listen)

		node.signal(syscall.SIGTERM)
		node.exits(0)
		issue("renewed")
		u.Must(u.command("cp", "-R", "renewed/.", "tls").Run())
		serve()
		operate("route put shop --host shop.example --prefix / --service web")
		u.becomes("^200 ", func() string { return get(listen, "shop.example") })
	})
}
