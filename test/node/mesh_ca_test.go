package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry/workload"
	"supercluster/secrets/ca"
)

const caServices = "{kind: service, name: left, protocol: tcp}\n---\n{kind: service, name: right, protocol: tcp}\n"

// caRoute is a way to call a service. A tunnel without keep-alive needs a TLS handshake for each request.
type caRoute struct {
	address, service string
	keepAlive        bool
}

// loadRoutes waits until all routes work, and then calls them until stop is called. Any failure fails the test.
func loadRoutes(s secretSite, routes ...caRoute) (stop func() (requests int64)) {
	ctx, cancel := context.WithCancel(s.ctx)
	var callers sync.WaitGroup
	var requests atomic.Int64
	stop = func() int64 { cancel(); callers.Wait(); return requests.Load() }
	s.t.Cleanup(func() { stop() })
	for _, r := range routes {
		transport := &http.Transport{DisableKeepAlives: !r.keepAlive}
		call := func() string { return fetchThrough(s.ctx, transport, "http://"+r.address, r.service) }
		s.until("200 "+r.service, call)
		callers.Go(func() {
			defer transport.CloseIdleConnections()
			for ; lifecycle.Sleep(ctx, 10*time.Millisecond); requests.Add(1) {
				if got := call(); got != "200 "+r.service && s.ctx.Err() == nil {
					s.t.Errorf("%+v: %s", r, got)
					return
				}
			}
		})
	}
	return stop
}

// awaitRenewals waits until each sidecar has loaded a number of further certificates.
func awaitRenewals(n int, sidecars ...*caSidecar) (total int) {
	const loaded = `^sds\.mesh.certificate\.update_success$`
	var goals []int
	for _, c := range sidecars {
		goals = append(goals, c.counter(loaded)+n)
	}
	for i, c := range sidecars {
		last, progressed := 0, time.Now()
		for ; last < goals[i] && !c.t.Failed(); time.Sleep(100 * time.Millisecond) {
			if now := c.counter(loaded); now > last {
				last, progressed = now, time.Now()
			} else if time.Since(progressed) > time.Minute {
				c.t.Fatalf("%s has loaded %d of %d certificates", c.service, last, goals[i])
			}
		}
		total += last - 1
	}
	return total
}

// checkWhoCanIssue calls a sidecar of dc1 with certificates from the intermediates of two regions and
// from their common root.
func checkWhoCanIssue(c *caSidecar, dc2 secretSite, root, ca1, ca2 tls.Certificate) {
	webOf := func(region secretSite) *url.URL {
		identity := region.Running().Identity
		id, err := url.Parse(workload.Name{Tenant: "default", Namespace: "default", Name: "web"}.ID(ca.RegionText(identity.RegionID) + "." + identity.TrustDomain))
		c.must(err)
		return id
	}
	web1, web2 := webOf(c.secretSite), webOf(dc2)
	// A certificate with a foreign name must fail in the handshake: the rules that would deny it change
	// with the trusted domains, while its connection stays open.
	for what, x := range map[string]struct {
		by       tls.Certificate
		id       *url.URL
		change   func(*x509.Certificate)
		accepted bool
	}{
		"dc1 for dc1":          {ca1, web1, nil, true},
		"dc2 for dc2":          {ca2, web2, nil, true},
		"dc2 for dc1":          {ca2, web1, nil, false},
		"dc1 for dc2":          {ca1, web2, nil, false},
		"the root for dc1":     {root, web1, nil, false},
		"expired":              {ca1, web1, func(l *x509.Certificate) { l.NotAfter = time.Now().Add(-time.Minute) }, false},
		"not yet valid":        {ca1, web1, func(l *x509.Certificate) { l.NotBefore = time.Now().Add(30 * time.Minute) }, false},
		"dc1 as a second URI":  {ca2, web2, func(l *x509.Certificate) { l.URIs = append(l.URIs, web1) }, false},
		"dc1 as a DNS name":    {ca2, web2, func(l *x509.Certificate) { l.DNSNames = []string{web1.String()} }, false},
		"an ordinary DNS name": {ca2, web2, func(l *x509.Certificate) { l.DNSNames = []string{"example.org"} }, false},
	} {
		leaf := &x509.Certificate{
			URIs: []*url.URL{x.id}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true,
			KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}
		if x.change != nil {
			x.change(leaf)
		}
		const handshakes = `^listener\..*\.ssl\.fail_verify_(error|san)$`
		before := c.counter(handshakes)
		if answer, _ := c.callAs(c.signedBy(&x.by, leaf)); (answer == "200 "+c.service) != x.accepted {
			c.t.Errorf("%s: %s", what, answer)
		} else if !x.accepted {
			c.until("true", func() string { return fmt.Sprint(what, " fails the handshake: ", c.counter(handshakes) > before) })
		}
	}
}

func TestMeshCA_IntermediateFlags(t *testing.T) {
	t.Parallel()
	s := startCASites(t, 1, "1h")[0]
	root := s.userCA(nil, "root")
	s.installCA(s.userCA(&root, "first"), "--force")
	s.run("!mesh ca rotate --intermediate-key k.pem", "requires --intermediate")
	s.run("!mesh ca rotate --self-signed --intermediate c.pem", "cannot be combined with --self-signed")
}
