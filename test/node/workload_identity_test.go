package node

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/url"
	"strings"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
	"supercluster/xds/resources"
)

// greedyRequest returns a certificate signing request that asks for names to which it has no right.
func greedyRequest[K crypto.Signer](key K, err error) string {
	var der []byte
	if err == nil {
		der, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
			Subject: pkix.Name{CommonName: "ops.example"}, DNSNames: []string{"ops.example"},
			URIs: []*url.URL{{Scheme: "spiffe", Host: "d", Path: "/tenant/shop/ns/prod/service/web"}},
		}, key)
	}
	if err != nil {
		panic(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

func TestWorkloadIdentity(t *testing.T) {
	address, _ := devServer(t)
	s := streamTest{t, address, testgrpc.Dial(t, address)}
	s.cli("", "tenant", "create", "shop")
	s.cli("", "namespace", "create", "prod", "-t", "shop")
	bind := func(service string) {
		s.cli("{kind: binding, tenant: shop, name: db, services: ["+service+"], namespaces: [prod], subjects: [{token: db}]}", "apply", "-f", "-")
	}
	bind("db")
	ctx, workloads := s.token("db"), pb.NewWorkloadServiceClient(s.conn)
	good := greedyRequest(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))

	issued, err := workloads.IssueCertificate(ctx, &pb.IssueCertificateRequest{Service: "db", Csr: "\ufeff" + strings.ReplaceAll(good, "\n", "\r\n")})
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode([]byte(issued.GetChain()))
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil || len(leaf.URIs) != 1 || !strings.HasSuffix(leaf.URIs[0].String(), "/tenant/shop/ns/prod/service/db") ||
		len(leaf.DNSNames) > 0 || leaf.Subject.CommonName == "ops.example" {
		t.Fatalf("the certificate has %v, %v, %v: %v", leaf.URIs, leaf.DNSNames, leaf.Subject, err)
	}
	entries, err := pb.NewAuditServiceClient(s.conn).ListAuditEntries(t.Context(), &pb.ListAuditEntriesRequest{})
	if err != nil || !strings.Contains(entries.String(), "signed by CA "+issued.GetAuthority()) {
		t.Errorf("the audit log lacks the certificate: %v, %v", entries, err)
	}

	forged, _ := pem.Decode([]byte(good))
	forged.Bytes[len(forged.Bytes)-1] ^= 1
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	for _, tt := range []struct{ service, csr, want string }{
		{"web", good, `missing permission: assume workload "web"`},
		{"db", string(pem.EncodeToMemory(forged)), "not signed by its own key"},
		{"db", greedyRequest(rsa.GenerateKey(rand.Reader, 1024)), "2048 to 4096 bits"},
		{"db", greedyRequest(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)), "P-256 or P-384"},
		{"db", greedyRequest(edwards, err), "P-256 or P-384"},
		{"db", good + good, "more than one"},
		{"db", issued.GetChain(), "is not a certificate signing request"},
		{"db", good + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY"})), "contains a private key"},
	} {
		if _, err := workloads.IssueCertificate(ctx, &pb.IssueCertificateRequest{Service: tt.service, Csr: tt.csr}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}

	bundle, err := workloads.GetTrustBundle(ctx, &pb.GetTrustBundleRequest{Version: "old", Wait: durationpb.New(time.Minute)})
	if err != nil || len(bundle.GetBundles()) != 1 {
		t.Fatalf("the bundle: %v, %v", bundle, err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(bundle.GetBundles()[0].GetRoots()))
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots}); err != nil {
		t.Error(err)
	}
	began, short := time.Now(), 20*time.Millisecond
	again, err := workloads.GetTrustBundle(ctx, &pb.GetTrustBundleRequest{Version: bundle.GetVersion(), Wait: durationpb.New(short)})
	if err != nil || again.GetVersion() != bundle.GetVersion() || time.Since(began) < short {
		t.Errorf("after %s: %v, %v", time.Since(began), again, err)
	}
	if _, err := workloads.GetTrustBundle(ctx, &pb.GetTrustBundleRequest{Wait: durationpb.New(time.Hour)}); !fault.Is(status.FromGRPC(err), fault.Invalid) {
		t.Errorf("a wait of an hour: %v", err)
	}

	sidecar := func() map[string]grpc.ClientStream {
		node := sidecarNode("", "")
		node.Metadata.Fields[resources.MetadataService] = structpb.NewStringValue("db")
		stream := s.open(ctx, discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName,
			&discoveryv3.DeltaDiscoveryRequest{Node: node, TypeUrl: resources.Cluster.URL()})
		if header, _ := stream.Header(); header == nil {
			t.Fatal(streamEnd(stream))
		}
		return map[string]grpc.ClientStream{"the sidecar's stream": stream}
	}
	open := sidecar()
	bind("web")
	s.wantEnded(open, fault.Denied, "service:db")
	bind("db")
	open = sidecar()
	s.cli("", "token", "revoke", "db", "-t", "shop")
	s.wantEnded(open, fault.Unauthenticated, "was revoked")
}
