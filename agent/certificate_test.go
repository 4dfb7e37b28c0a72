package agent

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// authority is a workload CA in memory that issues certificates of one hour.
type authority struct {
	t       *testing.T
	mu      sync.Mutex
	key     *ecdsa.PrivateKey
	root    *x509.Certificate
	roots   string
	version int
	changed chan struct{}
	down    bool
	skew    time.Duration
	calls   int
	issued  int
	// scope is the default tenant and namespace of the credential.
	scope string
}

func newRoot(t *testing.T) (*x509.Certificate, *ecdsa.PrivateKey, string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	root := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, NotAfter: time.Now().AddDate(1, 0, 0)}
	root.Subject.CommonName = rand.Text()
	der, err := x509.CreateCertificate(rand.Reader, root, root, key.Public(), key)
	must(t, err)
	root, err = x509.ParseCertificate(der)
	must(t, err)
	return root, key, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func (a *authority) with(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

// rotate activates a new root.
func (a *authority) rotate(keepOld bool) {
	a.with(func() {
		var text string
		if a.root, a.key, text = newRoot(a.t); !keepOld {
			a.roots = ""
		}
		close(a.changed)
		a.roots, a.version, a.changed = a.roots+text, a.version+1, make(chan struct{})
	})
}

func (a *authority) GetTrustBundle(ctx context.Context, r *pb.GetTrustBundleRequest, _ ...grpc.CallOption) (*pb.GetTrustBundleResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.calls++; r.GetVersion() == strconv.Itoa(a.version) {
		changed := a.changed
		a.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(r.GetWait().AsDuration()):
		}
		a.mu.Lock()
	}
	if a.down {
		return nil, fault.New(fault.Unavailable, "cannot reach a server")
	}
	_, _, peer := newRoot(a.t)
	version := strconv.Itoa(a.version)
	return &pb.GetTrustBundleResponse{Version: version, Authority: version, Bundles: []*pb.TrustBundle{
		{TrustDomain: "dc1.test", Local: true, Roots: a.roots}, {TrustDomain: "dc2.test", Roots: peer},
	}}, nil
}

func (a *authority) IssueCertificate(_ context.Context, r *pb.IssueCertificateRequest, _ ...grpc.CallOption) (*pb.IssueCertificateResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	block, _ := pem.Decode([]byte(r.GetCsr()))
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, err
	}
	now := time.Now().Add(a.skew)
	path := "/tenant/" + cmp.Or(r.GetTenant(), a.scope, "default") + "/ns/" + cmp.Or(r.GetNamespace(), a.scope, "default") + "/service/" + r.GetService()
	leaf := &x509.Certificate{NotBefore: now, NotAfter: now.Add(time.Hour), URIs: []*url.URL{{Scheme: "spiffe", Host: "dc1.test", Path: path}}}
	der, err := x509.CreateCertificate(rand.Reader, leaf, a.root, csr.PublicKey, a.key)
	a.issued++
	return &pb.IssueCertificateResponse{
		Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), Authority: strconv.Itoa(a.version), RenewAfter: durationpb.New(30 * time.Minute),
	}, err
}

// keeping is a certificate directory with its CA. The log of its keepers is the file "log".
type keeping struct {
	*authority
	dir, log string
}

func newKeeping(t *testing.T) *keeping {
	dir := t.TempDir()
	k := &keeping{&authority{t: t, changed: make(chan struct{})}, filepath.Join(dir, "certs"), filepath.Join(dir, "log")}
	k.rotate(false)
	return k
}

func (k *keeping) keeper(service string) *keeper {
	log, err := os.OpenFile(k.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(k.t, err)
	k.t.Cleanup(func() { log.Close() })
	return &keeper{
		Certificate: Certificate{Service: service, Directory: k.dir}, from: Workloads{Client: k.authority, Timeout: time.Minute},
		log: slog.New(slog.NewTextHandler(log, nil)), changing: func() error { return nil },
	}
}

func (k *keeping) start() (stop func()) {
	ctx, cancel := context.WithCancel(k.t.Context())
	var running sync.WaitGroup
	keeper := k.keeper("web")
	running.Go(func() { keeper.run(ctx, func() {}) })
	return func() { cancel(); running.Wait() }
}

// after advances the clock, and checks how many certificates have been issued, and the files.
func (k *keeping) after(d time.Duration, issued int) {
	k.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	k.with(func() {
		k.t.Helper()
		if k.issued != issued {
			k.t.Errorf("%d certificates were issued, want %d; log:\n%s", k.issued, issued, read(k.log))
		}
		if p := readPair(k.dir, subject{Service: "web"}); p == nil || read(k.dir+"/ca.pem") != k.roots || !p.chainsTo([]byte(k.roots)) {
			k.t.Errorf("the files do not match the roots of the region; log:\n%s", read(k.log))
		}
	})
}

func TestCertificate_RenewsWhenDue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newKeeping(t)
		stop := k.start()
		k.after(29*time.Minute, 1)
		key := read(k.dir + "/key.pem")
		stop()
		defer k.start()()
		k.after(59*time.Second, 1) // a restart reuses the files
		k.after(2*time.Second, 2)
		info, err := os.Stat(k.dir + "/key.pem")
		if must(t, err); info.Mode().Perm() != 0o600 || read(k.dir+"/key.pem") == key || strings.Contains(read(k.log), "PRIVATE") {
			t.Errorf("the key has the mode %v, was reused, or was logged", info.Mode())
		}
		k.rotate(true)
		k.after(time.Second, 2) // peers read the new root first
		k.after(10*time.Second, 3)
		k.rotate(false)
		k.after(time.Second, 4) // its root is no longer trusted
		must(t, os.RemoveAll(k.dir))
		k.after(time.Minute, 5)
		write(t, k.dir+"/cert.pem", "damaged")
		k.after(time.Minute, 6)
		if pairs, _ := filepath.Glob(k.dir + "/.pair-*"); len(pairs) != 2 || !strings.Contains(read(k.dir+"/bundle-map.json"), "dc2.test") {
			t.Errorf("the pairs are %q, and the bundle map is %s", pairs, read(k.dir+"/bundle-map.json"))
		}
	})
}

func TestCertificate_Outage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newKeeping(t)
		stop := k.start()
		k.after(time.Minute, 1)
		k.with(func() { k.down, k.calls = true, 0 })
		logged := func(text string) bool { return strings.Contains(read(k.log), text) }
		k.after(40*time.Minute, 1)
		k.with(func() {
			if logged("expires soon") || strings.Count(read(k.log), "keeping the current ones") != 1 || k.calls > 600 {
				t.Errorf("after %d calls, the log is:\n%s", k.calls, read(k.log))
			}
		})
		if k.after(10*time.Minute, 1); !logged("expires soon") || logged("has expired") {
			t.Errorf("before the expiry, the log is:\n%s", read(k.log))
		}
		stop()
		must(t, k.keeper("web").once(t.Context()))
		if err := k.keeper("db").once(t.Context()); !fault.Is(err, fault.Unavailable) {
			t.Errorf("with the certificate of another service: %v", err)
		}
		k.after(10*time.Minute, 1)
		if err := k.keeper("web").once(t.Context()); !fault.Is(err, fault.Unavailable) {
			t.Errorf("with an expired certificate: %v", err)
		}
		defer k.start()()
		if k.after(time.Minute, 1); !logged("has expired") {
			t.Errorf("after the expiry, the log is:\n%s", read(k.log))
		}
		k.with(func() { k.down = false })
		k.after(time.Minute, 2)
	})
}

func TestCertificate_HasNewRootsSoonAfterAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newKeeping(t)
		defer k.start()()
		k.after(time.Second, 1)
		for issued := 1; issued < 10; issued++ {
			k.with(func() { k.down = true })
			k.after(5*time.Minute, issued)
			k.with(func() { k.down = false })
			k.rotate(false)
			k.after(8*time.Second, issued+1)
		}
	})
}

func TestCertificate_KeepsItsTenantAndNamespace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := newKeeping(t)
		k.scope = "shop"
		must(t, k.keeper("web").once(t.Context()))
		k.scope = "" // a second tenant has bound the credential
		defer k.start()()
		k.after(31*time.Minute, 2)
		must(t, os.RemoveAll(k.dir))
		k.after(time.Minute, 3)
		if id := readPair(k.dir, subject{Service: "web"}).leaf.URIs[0]; id.Path != "/tenant/shop/ns/shop/service/web" {
			t.Errorf("the identity has changed to %s", id)
		}
	})
}

func TestCertificate_ClockSkewCausesNoBusyLoop(t *testing.T) {
	for _, skew := range []time.Duration{-3 * time.Hour, 3 * time.Hour} {
		bubble.Test(t, func(t *testing.T) {
			k := newKeeping(t)
			k.skew = skew
			defer k.start()()
			if k.after(31*time.Minute, 2); !strings.Contains(read(k.log), "synchronize the clocks") {
				t.Errorf("the log is:\n%s", read(k.log))
			}
		})
	}
}

func TestCertificate_PairIsReplacedTogether(t *testing.T) {
	k := newKeeping(t)
	keeper := k.keeper("web")
	defer keeper.close()
	_, err := keeper.update(t.Context(), 0, 0)
	must(t, err)
	if err := k.keeper("db").once(t.Context()); !fault.Is(err, fault.Conflict) {
		t.Errorf("a second agent in the same directory: %v", err)
	}
	for range 3 {
		before, err := filepath.EvalSymlinks(k.dir + "/current")
		must(t, err)
		chain := read(before + "/cert.pem")
		_, err = keeper.renew(t.Context())
		must(t, err)
		_, err = tls.X509KeyPair([]byte(chain), []byte(read(before+"/key.pem"))) // a slow reader
		must(t, err)
		_, err = tls.LoadX509KeyPair(k.dir+"/cert.pem", k.dir+"/key.pem")
		if must(t, err); read(k.dir+"/cert.pem") == chain {
			t.Error("the certificate has not changed")
		}
	}
}

func TestCertificate_Config(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{
		"\ufeffcertificates:\r\n- {service: web, directory: a, key_mode: '0640', reload: x}\r\n": "",
		"certificates: [{service: web}]":                                                                    "requires a service and a directory",
		"certificates: [{service: Web, directory: a}]":                                                      "service",
		"certificates: [{service: web, directory: a, key_mode: '0644'}]":                                    "gives other users no access",
		"certificates: [{service: web, directory: a, reload_on_start: true}]":                               "requires reload",
		"certificates: [{service: web, directory: a}, {service: db, directory: ./a/}]":                      "another certificate",
		"{certificates: [{service: web, directory: a}], templates: [{contents: x, destination: a/ca.pem}]}": "is also the destination",
	} {
		c, err := ReadConfig(write(t, "agent.yaml", text))
		if err == nil {
			err = c.validate()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
