package node

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/node/devmode"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// startCASites runs regions whose workload certificates have a lifetime.
func startCASites(t *testing.T, regions int, leafTTL string) (sites []secretSite) {
	t.Helper()
	need.Server(t)
	if testing.Short() || envoyBinary() == "" {
		t.Skip("SKIP: it takes several seconds and requires Envoy: run `make tools`, and omit -short")
	}
	d, _ := startRegions(t, regions, map[string][]string{"mesh-leaf-ttl": {leafTTL}})
	for _, r := range d.All {
		sites = append(sites, secretSite{Region: r, t: t, ctx: within(t, 20*time.Minute), all: d})
	}
	return sites
}

func (s secretSite) tempFile(name, content string) string {
	path := filepath.Join(s.t.TempDir(), name)
	s.must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// caSidecar is an instance behind a real Envoy, which also has an HTTP listener and one TCP upstream.
type caSidecar struct {
	secretSite
	service                        string
	inbound, listen, tunnel, admin string
}

func (s secretSite) startCASidecar(service, upstream string) *caSidecar {
	s.t.Helper()
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, service) }))
	s.t.Cleanup(backend.Close)
	ports, err := procs.FreePorts(4)
	s.must(err)
	at := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[i])) }
	c := &caSidecar{s, service, at(0), at(1), at(2), at(3)}
	s.run(fmt.Sprintf("service register %s --id %[1]s-1 --address 127.0.0.1 --port %d --sidecar-port %d",
		service, devmode.Port(backend.Listener.Addr().String()), ports[0]))
	line := fmt.Sprintf("proxy bootstrap %s-1 --service %[1]s --instance %[1]s-1 --listen %s --admin %s --upstream %s=%d --server %s",
		service, c.listen, c.admin, upstream, ports[2], s.Config.Listen.GRPC)
	bootstrap, err := exec.CommandContext(s.ctx, "supercluster", strings.Fields(line)...).Output()
	s.must(err)
	withSDSStats := strings.Replace(string(bootstrap), "(server|", "(sds|server|", 1)
	procs.RunEnvoy(s.t, envoyBinary(), withSDSStats)
	return c
}

// fetchThrough returns the status and body of a response, or the error.
func fetchThrough(ctx context.Context, transport *http.Transport, target, host string) string {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err.Error()
	}
	req.Host = host
	resp, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

// counter returns the sum of the Envoy statistics whose names match.
func (c *caSidecar) counter(pattern string) (sum int) {
	text := fetchThrough(c.ctx, &http.Transport{DisableKeepAlives: true}, "http://"+c.admin+"/stats?filter="+url.QueryEscape(pattern), "")
	for _, m := range regexp.MustCompile(`(?m): (\d+)$`).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(m[1])
		sum += n
	}
	return sum
}

// callAs calls the sidecar with a certificate, and also returns the expiry time of the sidecar's.
func (c *caSidecar) callAs(cert tls.Certificate) (answer string, expires time.Time) {
	seen := make(chan time.Time, 1)
	answer = fetchThrough(c.ctx, &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
		ServerName: c.service + ".default.mesh", InsecureSkipVerify: true, //nolint:gosec // the test is about the sidecar's verification
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil },
		VerifyConnection:     func(s tls.ConnectionState) error { seen <- s.PeerCertificates[0].NotAfter; return nil },
	}}, "https://"+c.inbound, "")
	if len(seen) > 0 {
		expires = <-seen
	}
	return answer, expires
}

// signedBy returns a certificate with a new key, followed by the chain of its parent. Without a parent
// it is self-signed.
func (s secretSite) signedBy(parent *tls.Certificate, template *x509.Certificate) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	if parent == nil {
		parent = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.Leaf, key.Public(), parent.PrivateKey)
	s.must(err)
	leaf, err := x509.ParseCertificate(der)
	s.must(err)
	return tls.Certificate{Certificate: append([][]byte{der}, parent.Certificate...), PrivateKey: key, Leaf: leaf}
}

func (s secretSite) userCA(parent *tls.Certificate, name string) tls.Certificate {
	return s.signedBy(parent, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	})
}

// installCA rotates to an intermediate, and returns its key in PEM format.
func (s secretSite) installCA(ca tls.Certificate, flags string) string {
	s.t.Helper()
	var chain []byte
	for _, der := range ca.Certificate {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	der, err := x509.MarshalPKCS8PrivateKey(ca.PrivateKey)
	s.must(err)
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	s.run("mesh ca rotate "+flags+" --intermediate "+s.tempFile("chain.pem", string(chain))+
		" --intermediate-key "+s.tempFile("key.pem", key), "CN=root")
	return key
}
