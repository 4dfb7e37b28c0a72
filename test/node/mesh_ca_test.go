package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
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

// TestMeshCA_RotationUnderLoad rotates 100 leaves, or SUPERCLUSTER_LEAF_ROTATIONS, and the roots of two
// regions while requests cross between them.
func TestMeshCA_RotationUnderLoad(t *testing.T) {
	t.Parallel()
	sites := startCASites(t, 2, "20s") // a leaf is replaced after 300 ms, so only a stall of 19 s lets it expire
	dc1, dc2 := sites[0], sites[1]
	rotations, err := strconv.Atoi(cmp.Or(os.Getenv("SUPERCLUSTER_LEAF_ROTATIONS"), "100"))
	dc1.must(err)
	dc1.run("!mesh ca rotate --cert "+dc1.tempFile("empty.pem", ""), "contains no PEM block")
	dc1.run("mesh ca status", "no active workload CA")
	dc1.run("apply -f " + dc1.tempFile("services.yaml", caServices))
	for _, s := range sites {
		s.Running().MeshCA.RenewAfter(300 * time.Millisecond)
		for _, service := range []string{"left", "right"} {
			s.until("tcp", func() string { out, _ := s.try("get service " + service + " -o json"); return strings.ToLower(out) })
		}
	}
	left, web, right, api := dc1.startCASidecar("left", "right"), dc1.startCASidecar("web", "left"), dc2.startCASidecar("right", "left"), dc2.startCASidecar("api", "right")
	all := []*caSidecar{left, web, right, api}
	stop := loadRoutes(dc1, caRoute{left.tunnel, "right", false}, caRoute{right.tunnel, "left", false}, caRoute{web.tunnel, "left", false},
		caRoute{api.tunnel, "right", true}, caRoute{web.listen, "api", true}, caRoute{api.listen, "web", false})

	first := dc1.Running().MeshCA.Trust().Authority
	dc1.run("mesh ca rotate", first+"  retired")
	for _, text := range []string{"connected proxies: 2", "has this region's roots"} { // a survey can time out
		dc1.until(text, func() string { out, _ := dc1.try("mesh ca status"); return out })
	}
	awaitRenewals(2, all...)
	for range 2 {
		dc1.run("mesh ca rotate --distrust --request-id once")
	}
	dc1.run("!mesh ca rotate --cancel", "no rotation")

	root := dc1.userCA(nil, "root")
	ca1, ca2 := dc1.userCA(&root, "mesh"), dc1.userCA(&root, "mesh")
	dc2.installCA(ca2, "--no-wait") // both regions rotate at once
	key := dc1.installCA(ca1, "")
	dc2.installCA(ca2, "")
	done := awaitRenewals(2, all...)
	done = awaitRenewals((rotations-done+len(all)-1)/len(all), all...)
	requests, handshakes := stop(), 0
	for _, c := range all {
		handshakes += c.counter(`^listener\..*\.ssl\.handshake$`)
		if rejected := c.counter(`^sds\..*\.update_rejected$`); rejected > 0 {
			t.Errorf("%s rejected %d secrets", c.service, rejected)
		}
	}
	t.Logf("%d leaf rotations, %d requests, %d TLS handshakes", done, requests, handshakes)
	if done < rotations || int64(handshakes) < requests/10 {
		t.Error("too few rotations or handshakes")
	}
	if log, _ := dc1.try("audit list -o json"); !strings.Contains(log, "installed the intermediate workload CA") || strings.Contains(log, strings.Split(key, "\n")[1]) {
		t.Errorf("the audit log must have the rotation and not the key:\n%s", log)
	}
	checkWhoCanIssue(left, dc2, root, ca1, ca2)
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
	s.installCAWith(s.userCA(&root, "second"), "--force --cert %s --key %s")
	s.run("!mesh ca rotate --key k.pem", "requires --cert")
	s.run("!mesh ca rotate --intermediate-key k.pem", "requires --intermediate")
	s.run("!mesh ca rotate --self-signed --intermediate c.pem", "cannot be combined with --self-signed")
}
