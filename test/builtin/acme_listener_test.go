//go:build full

package builtin

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/registry/acmespec"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// listenerGateway returns a gateway whose https listener has some settings. ACME stands for those of the test's CA.
func (r *acmeRig) listenerGateway(more, settings string) string {
	acme := fmt.Sprintf("acme: {email: ops@example.org, accept_terms: true, directory: %q, ca: %q}", r.ca.URL, r.ca.PEM)
	return fmt.Sprintf(`{kind: gateway, name: edge, proxies: ['*'], %s listeners: [
  {name: http, address: 127.0.0.1, port: %d, redirect_https: true},
  {name: https, address: 127.0.0.1, port: %d, protocol: https, %s}]}`,
		more, r.port, r.httpsPort, strings.Replace(settings, "ACME", acme, 1))
}

func siteFor(name, hosts string) string {
	return fmt.Sprintf("{kind: route, name: %s, hosts: [%s], answer: {status: 200}}", name, hosts)
}

// filePair writes a certificate for a host, and returns its entry for a listener.
func (r *acmeRig) filePair(ca *testca.Authority, name, host string, options ...testca.Option) string {
	testca.Write(r.Path(name), ca.Issue(append(options, testca.Names(host))...))
	return fmt.Sprintf("{certificate: %s.pem, key: %[1]s.key}", r.Path(name))
}

// keepAlive opens a connection, and returns a function that requires it to serve another request and stay open.
func (r *acmeRig) keepAlive(host string) (use func()) {
	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: r.ca.Roots, ServerName: host}}
	c, err := dialer.DialContext(r.Context(), "tcp", fmt.Sprint("127.0.0.1:", r.httpsPort))
	r.Must(err)
	r.Cleanup(func() { _ = c.Close() })
	responses := bufio.NewReader(c)
	return func() {
		_, _ = fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", host)
		resp, err := http.ReadResponse(responses, nil)
		r.Must(err)
		if resp.Body.Close() != nil || resp.Close {
			r.Errorf("the proxy closes the connection for %s", host)
		}
	}
}

// presents waits until the listener has a certificate with a name for a host, and returns whether that is valid now.
func (r *acmeRig) presents(host string) (valid bool) {
	r.Helper()
	wait.For(r, patience, "a certificate for "+host, func() bool {
		dialer := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, ServerName: host}} //nolint:gosec // the test examines it
		c, err := dialer.DialContext(r.Context(), "tcp", fmt.Sprint("127.0.0.1:", r.httpsPort))
		if err != nil {
			return false
		}
		defer func() { _ = c.Close() }()
		leaf := c.(*tls.Conn).ConnectionState().PeerCertificates[0]
		valid = time.Now().Before(leaf.NotAfter)
		return leaf.VerifyHostname(host) == nil
	})
	return valid
}

// manyHosts returns a gateway with routes for n hosts that can be ordered. SUPERCLUSTER_ACME_HOSTS replaces that number.
func (r *acmeRig) manyHosts() (docs []string, n int) {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("SUPERCLUSTER_ACME_HOSTS"), "100"))
	r.Must(err)
	docs = []string{r.listenerGateway("", "ACME"), siteFor("shop", "shop.example, '*.shop.example', localhost, 192.0.2.1")}
	for i := range n - 1 {
		docs = append(docs, siteFor(fmt.Sprint("s", i), fmt.Sprintf("s%d.example", i)))
	}
	return docs, n
}

// servesAll waits until the hosts of manyHosts are served with one order each.
func (r *acmeRig) servesAll(n int) {
	start := time.Now()
	wait.For(r, patience+time.Duration(n)*2*time.Second, "all certificates", func() bool { return r.ca.Requests(testacme.Download) >= n })
	for i := range n - 1 {
		r.responds(fmt.Sprintf("https://s%d.example/", i), "200")
	}
	r.serves("", n)
	r.Logf("%d hosts in %v", n, time.Since(start))
}

func TestListenerACME_ManyHostsFromFiles(t *testing.T) {
	r := newACMERig(t)
	docs, n := r.manyHosts()
	r.Write("site.yaml", docs...)
	const flags = "-f site.yaml --data-dir data"
	p := r.gateway(flags)
	r.Prints(p, 0, "no certificate for *.shop.example: a wildcard requires DNS-01")
	r.servesAll(n)
	t.Logf("peak memory: %d MiB", p.PeakMemory()>>20)
	first := r.serves("", n)

	use := r.keepAlive("shop.example")
	docs[2] = siteFor("s0", "moved.example")
	r.Write("site.yaml", docs...)
	r.responds("https://moved.example/", "200")
	use()
	docs[2] = siteFor("s0", "s0.example")
	r.Write("site.yaml", docs...)
	r.responds("https://s0.example/", "200")
	p.Stop()
	r.gateway(flags)
	if r.serves("", n+1) != first {
		t.Error("the restart has changed a certificate")
	}
}

func TestListenerACME_WithServers(t *testing.T) {
	for _, engine := range []string{"builtin", "envoy"} {
		t.Run(engine, func(t *testing.T) {
			r := newACMERig(t)
			r.servers(1)
			r.apply("", "{kind: namespace, name: team}", siteFor("shop", "shop.example"),
				"{kind: route, namespace: team, name: all, hosts: ['*', foreign.example], answer: {status: 202}}",
				r.listenerGateway("serves: [{namespace: team, hosts: [team.example]}],", "http3: true, ACME"))
			r.gateway("--engine " + engine)
			r.responds("https://team.example/", "202")
			first := r.serves("", 2)
			use := r.keepAlive("shop.example")
			r.Write("next.yaml", siteFor("blog", "blog.example, '*.blog.example'"))
			r.run("apply -f next.yaml", 0, "no certificate for *.blog.example")
			r.responds("https://blog.example/", "200")
			use()

			name := acmespec.AutomaticName("shop.example")
			stored := r.run("get certificate "+name+" -o yaml", 0, "automatic: true")
			r.apply("", stored)
			r.Write("next.yaml", strings.ReplaceAll(stored, "ops@", "other@"))
			r.run("apply -f next.yaml", 2, "is automatic")
			forge := strings.NewReplacer("name: shop", "name: "+acmespec.AutomaticName("new.example"), "shop.", "new.")
			r.Write("next.yaml", forge.Replace(r.certificate("automatic: true")))
			r.run("apply -f next.yaml", 2, "is reserved")
			reissue := strings.NewReplacer("name: shop", "name: "+name, "accept_terms", "reissue: now, accept_terms")
			r.apply("", reissue.Replace(r.certificate("")))
			r.serves(first, 4)
			use()
			r.run("certificate status "+name, 0, "shop.example", "valid")
		})
	}
}

func TestACME_KeepsAFilePairUntilItsSuccessorIsIssued(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart ", restart), func(t *testing.T) {
			r, ca := newACMERig(t), testca.New()
			r.ca.Intercept(testacme.Directory, testacme.Hang)
			blog, site := r.filePair(ca, "blog", "blog.example"), siteFor("shop", "shop.example, blog.example")
			r.Write("site.yaml", site, r.listenerGateway("", "certificates: ["+blog+", "+r.filePair(ca, "shop", "shop.example")+"]"))
			const flags = "-f site.yaml --data-dir data"
			p := r.gateway(flags)
			r.presents("shop.example")
			edit := func() {
				r.Write("site.yaml", site, r.certificate(""), r.listenerGateway("", "certificates: ["+blog+", {certificate: shop}]"))
			}
			if restart {
				p.Stop()
				edit()
				p = r.gateway(flags)
			} else {
				r.after(p, "reloaded", edit)
			}
			r.presents("shop.example")
			p.Stop()
			p = r.gateway(flags)
			r.presents("shop.example")
			p.Stop()
			r.ca.Intercept(testacme.Directory, nil)
			r.gateway(flags)
			r.serves("", 1)
		})
	}
}

func TestACME_OrdersAgainAfterDamage(t *testing.T) {
	r := newACMERig(t)
	r.Write("site.yaml", r.certificate(""), r.site(true))
	const flags = "-f site.yaml --data-dir data"
	p := r.gateway(flags)
	serial := r.serves("", 1)
	for i, file := range []string{"default.default.shop.state", "secrets.key"} {
		p.Stop()
		r.Write("data/acme/"+file, "damaged")
		r.run("proxy run "+r.id+" --check --gateway edge "+flags, 0, "its state is lost")
		p = r.gateway(flags)
		serial = r.serves(serial, i+2)
	}
}

func TestHTTPS_WarningsAndValidCertificates(t *testing.T) {
	r, ca := newACMERig(t), testca.New()
	expired := r.filePair(ca, "old", "shop.example", testca.Valid(time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)))
	site, check := siteFor("shop", "shop.example, blog.example"), "proxy run "+r.id+" --check --gateway edge -f site.yaml"
	r.Write("site.yaml", site, r.listenerGateway("", "certificates: ["+expired+"]"))
	r.run(check, 0, "the certificate for shop.example expired", "has no certificate for blog.example")
	r.Write("site.yaml", site,
		strings.Replace(r.listenerGateway("", "ACME"), "redirect_https: true", "protocol: tcp, forward: [{service: db}]", 1))
	r.run(check, 0, "requires an http listener")
	r.Write("site.yaml", site, r.listenerGateway("", "certificates: ["+expired+", "+r.filePair(ca, "new", "*.example")+"]"))
	if out := r.run(check, 0); strings.Contains(out, "warning") {
		t.Errorf("every host has a valid certificate, but:\n%s", out)
	}
	r.gateway("-f site.yaml")
	if !r.presents("shop.example") {
		t.Error("the proxy prefers the expired certificate")
	}
}
