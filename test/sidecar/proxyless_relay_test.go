package sidecar

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
)

func TestProxyless_ThroughRelays(t *testing.T) {
	u := newUser(t)
	relay := func(service string) string {
		address := "127.0.0.1:" + u.FreePort()
		u.spawn(binary, "agent", "xds", "--listen", address, "--service", service)
		u.await("output", "address="+address)
		return address
	}
	port := u.serveGRPC(u.xdsServer(u.join("db", "--instance", "db-1", "--relay", relay("db"))), "tcp", "127.0.0.1:0")
	u.registerAt("db", "db-1", port, "--proxyless")
	ofWeb := relay("web")
	web := u.dial(u.join("web", "--relay", ofWeb), "db", "")
	if got := u.reaches(codes.OK, web); !strings.HasSuffix(got.id, "/service/db") {
		t.Errorf("the server is %q", got.id)
	}
	u.expect(0, "listener", "proxy", "status", "web-"+u.namespace)
	u.apply("{kind: intention, name: web-db, source: web, destination: db, action: deny}")
	u.reaches(codes.PermissionDenied, web)

	u.reaches(codes.Unavailable, u.dial(u.join("batch", "--relay", ofWeb), "db", ""))
	u.await("output", `the client has the service \"batch\"`)
}
