package sidecar

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/test/testutil/procs"
)

// startDev starts `supercluster dev`, and returns a user of the default namespace in each region.
func startDev(t *testing.T, regions int, flags ...string) (users []*user) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	offset, err := procs.FreeDevOffset(regions)
	if err != nil {
		t.Fatal(err)
	}
	for n := range regions {
		users = append(users, bareUser(t, "127.0.0.1:"+strconv.Itoa(8502+offset+10*n)))
	}
	first := users[0]
	first.spawn(binary, append([]string{"dev", "--data-dir", "data", "--port-offset", strconv.Itoa(offset), "--regions", strconv.Itoa(regions)}, flags...)...)
	first.await("output", "ready in")
	return users
}

func (u *user) leaf(service string) *x509.Certificate {
	block, _ := pem.Decode([]byte(u.Read(service + "/cert.pem")))
	leaf, err := x509.ParseCertificate(block.Bytes)
	u.Must(err)
	return leaf
}

const spiffeOption = "GRPC_EXPERIMENTAL_XDS_MTLS_SPIFFE"

// gRPC reads its options when the process starts, so the test runs again in a process that has them.
func TestProxyless_TwoRegions(t *testing.T) {
	users := startDev(t, 2)
	dc1, dc2 := users[0], users[1]
	port := dc2.serveGRPC(dc2.xdsServer(dc2.join("db")), "tcp", "127.0.0.1:0")
	dc2.registerAt("db", "db-1", port, "--proxyless")
	web := dc1.join("web")
	for _, u := range users {
		u.until("the roots of both regions", func() bool {
			return strings.Count(u.Read("web/bundle-map.json")+u.Read("db/bundle-map.json"), `"keys"`) == 2
		})
	}
	conn := dc1.dial(web, "db", "")
	if os.Getenv(spiffeOption) == "" {
		dc1.until("a rejected root", func() bool { return strings.Contains(status.Convert(check(conn).err).Message(), "unknown authority") })
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), spiffeOption+"=true", "GRPC_EXPERIMENTAL_XDS_SNI=true", "SUPERCLUSTER_BINARY="+binary)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("with %s: %v\n%s", spiffeOption, err, out)
		}
		return
	}
	if r := dc1.reaches(codes.OK, conn); r.id != dc2.leaf("db").URIs[0].String() || r.port != port {
		t.Errorf("the call went to %+v", r)
	}
	for _, engine := range []string{envoy, builtin} {
		gateway := dc2.FreePort()
		dc2.sidecar(engine, engine, "--mesh-gateway --listen 127.0.0.1:%s", gateway)
		dc2.registerAt("supercluster-mesh-gateway", "gateway", gateway)
		dc1.until("a call through the mesh gateway", func() bool { r := check(conn); return r.err == nil && r.port == gateway })
	}
	dc1.apply("{kind: intention, name: web-db, source: web@dc1, destination: db, action: deny}")
	dc1.reaches(codes.PermissionDenied, conn)
}
