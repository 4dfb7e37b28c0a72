package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testca"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func file(path string) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_Filename{Filename: path}}
}

func inline(kind string, der []byte) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))}}
}

func pairSecret(chain, key *corev3.DataSource) *tlsv3.Secret {
	return &tlsv3.Secret{Name: "web", Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{CertificateChain: chain, PrivateKey: key}}}
}

func TestPut_KeepsThePreviousSecret(t *testing.T) {
	s, ca := NewStore(), testca.New()
	good := ca.Issue()
	der, err := x509.MarshalPKCS8PrivateKey(good.PrivateKey)
	must.NoError(t, err)
	chain, key := inline("CERTIFICATE", good.Leaf.Raw), inline("PRIVATE KEY", der)
	must.NoError(t, s.Put(pairSecret(chain, key)))
	pipe := filepath.Join(t.TempDir(), "pipe")
	must.NoError(t, syscall.Mkfifo(pipe, 0o600))
	password := pairSecret(chain, key)
	password.GetTlsCertificate().Password = key
	for name, bad := range map[string]*tlsv3.Secret{
		"empty": {Name: "web"}, "swapped": pairSecret(key, chain), "named pipe": pairSecret(file(pipe), key), "password": password,
		"wrong key":    pairSecret(inline("CERTIFICATE", ca.Issue().Leaf.Raw), key),
		"no validator": {Name: "web", Type: &tlsv3.Secret_ValidationContext{ValidationContext: &tlsv3.CertificateValidationContext{}}},
	} {
		if err := s.Put(bad); err == nil || strings.Contains(err.Error(), strings.Split(key.GetInlineString(), "\n")[1]) {
			t.Errorf("%s: got %v, want an error without the key", name, err)
		}
		if !s.Certificate("web").Leaf.Equal(good.Leaf) {
			t.Errorf("%s: the certificate changed", name)
		}
	}
}

func TestRun_FollowsFiles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ca, path := NewStore(), testca.New(), filepath.Join(t.TempDir(), "web")
		s.Log = slog.New(slog.DiscardHandler)
		go func() { _ = s.Run(t.Context()) }()
		if s.Put(pairSecret(file(path+".pem"), file(path+".key"))) == nil {
			t.Fatal("missing files were accepted")
		}
		expect := func(want tls.Certificate) {
			t.Helper()
			time.Sleep(pollInterval)
			synctest.Wait()
			if got := cmp.Or(s.Certificate("web"), &tls.Certificate{}); !got.Leaf.Equal(want.Leaf) {
				t.Fatal("the store has the wrong certificate")
			}
		}
		first, second := ca.Issue(), ca.Issue()
		testca.Write(path, first)
		expect(first)
		testca.Write(path+"2", second)
		must.NoError(t, os.Rename(path+"2.pem", path+".pem"))
		expect(first)
		must.NoError(t, os.Rename(path+"2.key", path+".key"))
		expect(second)
		s.Remove("web")
		testca.Write(path, first)
		expect(tls.Certificate{})
	})
}

func TestVerifyWorkload(t *testing.T) {
	s, east, west := NewStore(), testca.New(), testca.New()
	config, err := anypb.New(&tlsv3.SPIFFECertValidatorConfig{TrustDomains: []*tlsv3.SPIFFECertValidatorConfig_TrustDomain{
		{Name: "east", TrustBundle: inline("CERTIFICATE", east.Leaf.Raw)}, {Name: "west", TrustBundle: inline("CERTIFICATE", west.Leaf.Raw)},
	}})
	must.NoError(t, err)
	roots := &tlsv3.Secret_ValidationContext{ValidationContext: &tlsv3.CertificateValidationContext{
		CustomValidatorConfig: &corev3.TypedExtensionConfig{TypedConfig: config},
	}}
	must.NoError(t, s.Put(&tlsv3.Secret{Name: "roots", Type: roots}))
	ids := []string{"spiffe://east/web", "spiffe://west/web", "spiffe://north/web"}
	for name, c := range map[string]tls.Certificate{
		"valid in east":          east.Issue(testca.Names(ids[0])),
		"valid in west":          west.Issue(testca.Names(ids[1])),
		"root of another domain": west.Issue(testca.Names(ids[0])),
		"unknown domain":         east.Issue(testca.Names(ids[2])),
		"another service":        east.Issue(testca.Names("spiffe://east/db")),
		"two identities":         east.Issue(testca.Names(ids[0], ids[1])),
		"no identity":            east.Issue(),
		"expired":                east.Issue(testca.Names(ids[0]), testca.Valid(time.Now().Add(-time.Hour), time.Now().Add(-time.Minute))),
		"authority":              east.Issue(testca.Names(ids[0]), func(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true }),
	} {
		chain := []*x509.Certificate{c.Leaf}
		if err := s.VerifyWorkload(chain, "roots", ids); (err == nil) != strings.HasPrefix(name, "valid") {
			t.Errorf("%s: got %v", name, err)
		}
		if s.VerifyWorkload(chain, "missing", ids) == nil || s.VerifyWorkload(chain, "roots", nil) == nil {
			t.Errorf("%s: accepted without roots or identities", name)
		}
	}
}

func TestCollect_ReportsTheExpiry(t *testing.T) {
	s, metrics, path := NewStore(), prometheus.NewPedanticRegistry(), filepath.Join(t.TempDir(), "web")
	c := testca.New().Issue(testca.Names("shop.example"))
	testca.Write(path, c)
	must.NoError(t, s.Put(pairSecret(file(path+".pem"), file(path+".key"))))
	must.NoError(t, metrics.Register(s))
	families, err := metrics.Gather()
	if err != nil || len(families) != 1 {
		t.Fatalf("got %v, %v", families, err)
	}
	if m := families[0].GetMetric()[0]; m.GetGauge().GetValue() != float64(c.Leaf.NotAfter.Unix()) || m.GetLabel()[0].GetValue() != "shop.example" {
		t.Errorf("got %v, want shop.example until %v", m, c.Leaf.NotAfter)
	}
}

func TestPut_AnExpiredCertificateReplacesNoValidOne(t *testing.T) {
	s, ca := NewStore(), testca.New()
	expired, valid, renewed := ca.Issue(testca.Valid(time.Now().Add(-time.Hour), time.Now().Add(-time.Minute))), ca.Issue(), ca.Issue()
	for n, step := range []struct{ put, want tls.Certificate }{{expired, expired}, {valid, valid}, {expired, valid}, {renewed, renewed}} {
		der, err := x509.MarshalPKCS8PrivateKey(step.put.PrivateKey)
		must.NoError(t, err)
		must.NoError(t, s.Put(pairSecret(inline("CERTIFICATE", step.put.Leaf.Raw), inline("PRIVATE KEY", der))))
		if !s.Certificate("web").Leaf.Equal(step.want.Leaf) {
			t.Errorf("step %d serves the wrong certificate", n)
		}
	}
}
