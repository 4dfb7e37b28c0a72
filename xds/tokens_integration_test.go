//go:build integration

package xds

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	grpcmetadata "google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

// gRPC reads the variable when the process starts, so the test runs itself again.
func TestGRPC_SendsAJWT(t *testing.T) {
	const variable = "GRPC_EXPERIMENTAL_XDS_BOOTSTRAP_CALL_CREDS"
	if os.Getenv(variable) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"=true")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	dir, ca, r := t.TempDir(), testca.New(), newRegistry(t)
	testca.Write(filepath.Join(dir, "ca"), ca.Certificate)
	jwt := "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(time.Hour).Unix())) + ".c2ln"
	testio.WriteFile(t, filepath.Join(dir, "jwt"), jwt+"\n")
	r.AddNamespace(t, 1, "prod", 2)
	r.Register(t, "web", testxds.GRPCBackend(t), func(in *pb.Instance) { in.Namespace = "prod" })
	cfg := testConfig(t, r)
	cfg.Authorize = func(ctx context.Context) access.Principal {
		if slices.Equal(grpcmetadata.ValueFromIncomingContext(ctx, "authorization"), []string{"Bearer " + jwt}) {
			return testxds.ProxyToken("prod")
		}
		return access.Principal{}
	}
	s := startWith(t, cfg, grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names("127.0.0.1"))}})))
	client := testxds.GRPCClientWith(t, "web.prod", resources.GRPCBootstrapOptions{
		ID: "job", Servers: []string{s.address}, TLS: &resources.TLS{CA: filepath.Join(dir, "ca.pem")}, Token: &resources.Token{File: filepath.Join(dir, "jwt")},
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := client.Check(ctx, &healthpb.HealthCheckRequest{}); err != nil {
		t.Fatal(err)
	}
}
