//go:build integration

package resources

import (
	"path/filepath"
	"strings"
	"testing"

	bootstrapv3 "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// A real Envoy accepts the bootstrap with every golden resource in it: listeners and clusters directly, routes and
// endpoints embedded in a listener and a cluster.
func TestGolden_EnvoyValidates(t *testing.T) {
	bin := need.Program(t, "make tools", procs.FindEnvoy("", "../.."), "envoy")
	text, err := EnvoyBootstrap(edge())
	if err != nil {
		t.Fatal(err)
	}
	var b bootstrapv3.Bootstrap
	readYAML(t, text, &b)
	for name, r := range golden(t) {
		if strings.HasPrefix(name, "grpc-") {
			continue
		}
		add(t, b.GetStaticResources(), name, message(t, r))
	}
	procs.ValidateEnvoy(t, bin, toYAML(t, &b))
}

// A real Envoy also accepts the bootstrap with TLS if the files exist.
func TestBootstrap_EnvoyValidatesTLS(t *testing.T) {
	bin := need.Program(t, "make tools", procs.FindEnvoy("", "../.."), "envoy")
	o := withTLS()
	dir := t.TempDir()
	o.TLS = &TLS{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "n1.pem"), Key: filepath.Join(dir, "n1.key")}
	ca := testca.New()
	testca.Write(filepath.Join(dir, "ca"), ca.Certificate)
	testca.Write(filepath.Join(dir, "n1"), ca.Issue(testca.Names("n1.example")))
	text, err := EnvoyBootstrap(o)
	if err != nil {
		t.Fatal(err)
	}
	procs.ValidateEnvoy(t, bin, text)
}
