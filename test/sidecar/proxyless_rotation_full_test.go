//go:build full

package sidecar

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
)

// Both services are also servers, which shows the certificates that gRPC has loaded for them.
func TestProxyless_Rotation(t *testing.T) {
	u := startDev(t, 1, "--mesh-leaf-ttl", "1m")[0]
	bootstraps := map[string][]byte{"db": u.join("db"), "web": u.join("web")}
	for service, bootstrap := range bootstraps {
		u.registerAt(service, service+"-1", u.serveGRPC(u.xdsServer(bootstrap), "tcp", "127.0.0.1:0"), "--proxyless")
	}
	u.reaches(codes.OK, u.dial(bootstraps["db"], "web", ""))
	open := u.dial(bootstraps["web"], "db", "")
	first := u.reaches(codes.OK, open)
	handshake := func(from, to string) result {
		conn := u.dial(bootstraps[from], to, "")
		defer conn.Close()
		return check(conn)
	}
	renewed := func(r result) bool { return r.err == nil && r.issuer != first.issuer }
	defer load(t, func() result { return check(open) })()
	defer load(t, func() result { time.Sleep(20 * time.Millisecond); return handshake("web", "db") })()
	u.expect(0, "", "mesh", "ca", "rotate")
	u.until("certificates of the new CA", func() bool { return renewed(handshake("web", "db")) && renewed(handshake("db", "web")) })
	u.expect(0, "", "mesh", "ca", "rotate", "--distrust")
	u.until("the removal of the old root", func() bool { return strings.Count(u.Read("web/ca.pem")+u.Read("db/ca.pem"), "BEGIN") == 2 })
	if last := handshake("web", "db"); !renewed(last) {
		t.Errorf("after the rotation: %+v", last)
	}
}
