package builtin

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

// acmeRig has a CA that sends its HTTP-01 requests to the rig's port.
type acmeRig struct {
	*rig
	ca        *testacme.CA
	httpsPort int
}

func newACMERig(t *testing.T) *acmeRig {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	r := newRig(t)
	ports, err := procs.FreePorts(1)
	r.Must(err)
	return &acmeRig{r, testacme.Start(t, r.port, false), ports[0]}
}

func (r *acmeRig) certificate(more string) string {
	return fmt.Sprintf("{kind: certificate, name: shop, acme: {hosts: [shop.example], email: ops@example.org, accept_terms: true, directory: %q, ca: %q}, %s}",
		r.ca.URL, r.ca.PEM, more)
}

// site returns a gateway and a route for all hosts, with a policy that admits only the path /open.
func (r *acmeRig) site(redirect bool) string {
	return fmt.Sprintf(`{kind: gateway, name: edge, proxies: ['*'], listeners: [{name: http, address: 127.0.0.1, port: %d, redirect_https: %t},
  {name: https, address: 127.0.0.1, port: %d, protocol: https, certificates: [{certificate: shop}]}]}
---
{kind: access, name: closed, target: {kind: namespace}, allow: [{paths: [/open]}]}
---
%s`, r.port, redirect, r.httpsPort, respond("shop"))
}

func (r *acmeRig) apply(flags string, documents ...string) {
	r.Helper()
	r.Write("next.yaml", documents...)
	r.run("apply -f next.yaml "+flags, 0)
}

func (r *acmeRig) gateway(flags string) *procs.Process {
	if strings.Contains(flags, "envoy") {
		envoy := procs.FindEnvoy("", "../..")
		if envoy == "" {
			need.Missing(r, "Envoy is missing: run `make tools`")
		}
		envoy, err := filepath.Abs(envoy)
		r.Must(err)
		r.Env = append(r.Env, "PATH="+filepath.Dir(envoy))
	}
	return r.start("proxy run " + r.id + " --gateway edge " + flags)
}

func (r *acmeRig) servers(n int) *procs.Region {
	region, err := r.Group.StartRegionAt(r.Context(), r.binary, n, procs.Place{Secrets: true})
	r.Must(err)
	r.Env = append(r.Env, "SUPERCLUSTER_SERVER="+strings.Join(region.GRPC, ","))
	return region
}

// twoRegions returns the flags that select each region. The first is the home of the namespace.
func (r *acmeRig) twoRegions() (dc1, dc2 string) {
	offset, err := procs.FreeDevOffset(2)
	r.Must(err)
	r.Prints(r.start(fmt.Sprint("dev --regions 2 --port-offset ", offset)), 0, "ready in")
	return fmt.Sprint("--server 127.0.0.1:", 8502+offset), fmt.Sprint("--server 127.0.0.1:", 8512+offset)
}

// visit sends a request to the gateway on a new connection, and also returns the serial number of the verified certificate.
func (r *acmeRig) visit(url string) (response, serial string) {
	port := r.port
	if strings.HasPrefix(url, "https:") {
		port = r.httpsPort
	}
	req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, url, nil)
	if err != nil {
		return err.Error(), ""
	}
	resp, err := (&http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: r.ca.Roots}, TLSHandshakeTimeout: patience, ResponseHeaderTimeout: patience,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, fmt.Sprint("127.0.0.1:", port))
		},
	}).RoundTrip(req)
	if err != nil {
		return err.Error(), ""
	}
	if _ = resp.Body.Close(); resp.TLS != nil {
		serial = resp.TLS.PeerCertificates[0].SerialNumber.String()
	}
	return resp.Status, serial
}

func (r *acmeRig) responds(url, status string) {
	r.Helper()
	var got string
	if !wait.WithBackoff(patience, func() bool { got, _ = r.visit(url); return strings.HasPrefix(got, status) }) {
		r.Fatalf("GET %s: %s, want %s", url, got, status)
	}
}

const openPage = "https://shop.example/open"

// serves waits until the gateway has another certificate than the previous one, and checks the number of orders so far.
func (r *acmeRig) serves(previous string, orders int) (serial string) {
	r.Helper()
	var got string
	ok := wait.WithBackoff(2*patience, func() bool { got, serial = r.visit(openPage); return got == "200 OK" && serial != previous })
	if n := r.ca.Requests(testacme.NewOrder); !ok || n != orders {
		r.Fatalf("%s with certificate %q after %d orders, want a new one after %d", got, serial, n, orders)
	}
	return serial
}

// holdValidation runs start, waits until the CA is asked to validate, and returns the path of the challenge.
func (r *acmeRig) holdValidation(start func()) (challenge string, release func()) {
	r.Helper()
	held, release := context.WithCancel(r.Context())
	tokens := make(chan string, 1)
	r.ca.Intercept(testacme.Challenge, func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		r.ca.Intercept(testacme.Challenge, nil)
		tokens <- r.ca.Store.GetChallengeByID(path.Base(req.URL.Path)).Token
		<-held.Done()
		next.ServeHTTP(w, req)
	})
	start()
	wait.For(r, patience, "a validation", func() bool { return len(tokens) > 0 })
	return "/.well-known/acme-challenge/" + <-tokens, release
}

// handshakes opens connections until stop is called. None may fail.
func (r *acmeRig) handshakes() (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	var clients sync.WaitGroup
	for range 2 {
		clients.Go(func() {
			for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
				if got, _ := r.visit(openPage); got != "200 OK" {
					r.Errorf("during the renewal: %s", got)
					return
				}
			}
		})
	}
	r.Cleanup(clients.Wait)
	return func() { cancel(); clients.Wait() }
}

func TestACME_IssuesAndRenewsUnderLoad(t *testing.T) {
	for _, engine := range []string{"builtin", "envoy"} {
		t.Run(engine, func(t *testing.T) {
			r := newACMERig(t)
			r.servers(1)
			r.ca.SuggestRenewal(time.Now().Add(48 * time.Hour))
			r.apply("", r.certificate(""), r.site(true))
			challenge, release := r.holdValidation(func() { r.Prints(r.gateway("--engine "+engine), 0, "is ready") })
			r.responds("http://SHOP.example"+challenge, "200")
			r.responds("http://shop.example"+challenge+"x", "301")
			r.responds("http://blog.example"+challenge, "301")
			release()
			first := r.serves("", 1)
			r.responds("http://shop.example"+challenge, "301")

			r.apply("", r.run("get certificate shop -o yaml", 0))
			r.apply("", r.certificate(""), r.site(false))
			r.run("apply --dry-run --diff -f next.yaml", 0, "certificate shop is unchanged")
			stop := r.handshakes()
			challenge, release = r.holdValidation(func() { r.ca.SuggestRenewal(time.Now().Add(-time.Hour)) })
			r.responds("http://shop.example"+challenge+"x", "403")
			r.responds("http://blog.example"+challenge, "403")
			r.apply("", "{kind: route, name: new, hosts: ['*'], prefix: /open/new, answer: {status: 202}}")
			r.responds("http://shop.example/open/new", "202")
			release()
			r.serves(first, 2)
			r.responds("http://shop.example"+challenge, "403")
			r.addCertificate()
			stop()
		})
	}
}

// addCertificate gives the listener a second certificate, for one host with a route of its own and one without any.
func (r *acmeRig) addCertificate() {
	r.run("delete route new", 0)
	r.apply("",
		strings.NewReplacer("name: shop", "name: blog", "[shop.example]", "[blog.example, bare.example]").Replace(r.certificate("")),
		strings.NewReplacer("certificates: [", "certificates: [{certificate: blog}, ", "hosts: ['*']", "hosts: [shop.example, blog.example]").Replace(r.site(false)))
	r.responds("https://bare.example/open", "404")
	r.responds("https://blog.example/open", "200")
	r.apply("", "{kind: route, name: new, hosts: [blog.example, '*'], prefix: /open/new, answer: {status: 202}}")
	r.responds("https://blog.example/open/new", "202")
	r.responds("https://bare.example/open/new", "202")
	r.run("certificate status blog", 0, "valid")
}

func TestACME_LeaderDiesDuringAnOrder(t *testing.T) {
	r := newACMERig(t)
	region := r.servers(3)
	r.apply("", r.certificate(""), r.site(true))
	r.holdValidation(func() { r.gateway("--engine builtin") })
	leader, err := region.AwaitLeader(r.Context())
	r.Must(err)
	r.Must(leader.Kill())
	r.serves("", 1)
}

func TestACME_FromFiles(t *testing.T) {
	r := newACMERig(t)
	r.Write("site.yaml", r.certificate(""), r.site(true))
	r.run("proxy run "+r.id+" --gateway edge -f site.yaml --data-dir=", 2, "--data-dir")
	const flags = "-f site.yaml --data-dir data"
	var p *procs.Process
	_, release := r.holdValidation(func() { p = r.gateway(flags) })
	r.Prints(p, 0, "is ready")
	r.Write("site.yaml", r.certificate(""), r.site(false))
	r.responds("http://shop.example/", "403")
	release()
	first := r.serves("", 1)
	p.Stop()

	checks := r.ca.Requests(testacme.RenewalInfo)
	p = r.gateway(flags)
	wait.For(r, patience, "a request for renewal information", func() bool { return r.ca.Requests(testacme.RenewalInfo) > checks })
	if r.serves("", 1) != first {
		t.Error("the restart has changed the certificate")
	}
	p.Stop()
	const state = "data/acme/default.default.shop.state"
	saved, err := os.ReadFile(r.Path(state))
	r.Must(err)
	if strings.Contains(string(saved), "PRIVATE KEY") {
		t.Error("a key is saved in plaintext")
	}
}

// sharedSite returns a gateway that assigns shop.example to another namespace, and lists a certificate before its own.
func (r *acmeRig) sharedSite(served, certificate string) string {
	return strings.NewReplacer("listeners:", "serves: [{"+served+", hosts: [shop.example]}], listeners:",
		"certificates: [", "certificates: [{certificate: "+certificate+"}, ").Replace(r.site(true))
}
