package meshca

import (
	"bytes"
	cryptorand "crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

func TestPeer_FollowsLinksAndNames(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	mesh, remote := s.peerMesh(2), [16]byte{9}
	tenant, _ := s.View().Tenant(registry.DefaultTenant)
	link := func(id uint32) {
		s.Do(record.Op{Type: record.OpLink, Link: &record.Link{RegionID: [16]byte{2}, Remote: remote, Tenant: id}})
		s.sync()
	}
	want := func(what string, ids ...string) {
		t.Helper()
		if got := n.Trust().IDs(web)[1:]; !slices.Equal(got, ids) {
			t.Errorf("%s: got %v, want %v", what, got, ids)
		}
	}
	there := "spiffe://" + domainOf(2) + "/tenant/acme/ns/default/service/web"
	mesh.Tenants = map[string]string{hex.EncodeToString(remote[:]): "acme"}
	s.describe(2, "dc2", mesh)
	want("not linked")
	link(tenant.GetId())
	want("linked", there)

	before, changed := n.Trust(), n.TrustChanged()
	if s.sync(); n.Trust() != before {
		t.Error("the trust was replaced without a change")
	}
	s.describe(2, "east", mesh)
	if <-changed; n.Trust().Domains[1].Region != "east" {
		t.Errorf("the peer is still called %s", n.Trust().Domains[1].Region)
	}
	link(0)
	want("unlinked")
	link(tenant.GetId())
	s.describe(2, "east", &pb.MeshTrust{Domains: mesh.GetDomains(), Tenants: map[string]string{strings.Repeat("ab", 16): "acme"}})
	want("created again")
	s.describe(2, "east", &pb.MeshTrust{Domains: mesh.GetDomains(), Tenants: map[string]string{hex.EncodeToString(remote[:]): "a/ns/b"}})
	want("not a label")
	s.Do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: [16]byte{2}, Removed: true}})
	if s.sync(); len(n.Trust().Domains) != 1 {
		t.Error("a removed peer is still trusted")
	}
}

func TestPeer_IsAcknowledgedAfterTheProxies(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	n.held = []Held{{"web-1", n.Trust()}}
	s.describe(2, "dc2", s.peerMesh(2))
	for _, want := range []uint64{0, 7} {
		s.pass(n, 0)
		if got := n.current.Load().document.GetAcknowledged()[domainOf(2)[:32]]; got != want {
			t.Errorf("acknowledged %d, want %d", got, want)
		}
		n.held[0].Trust = n.Trust()
	}
}

func TestPeer_BadRootsAreLeftOut(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	good, other := s.peerMesh(2).GetDomains()[0].GetRoots()[0], s.peerMesh(3).GetDomains()[0]
	key, err := generateKey()
	s.must(err)
	verbose, err := selfSign(&x509.Certificate{Subject: pkix.Name{CommonName: strings.Repeat("x", 600)}, NotAfter: time.Now()}, key, domainOf(2), time.Now())
	s.must(err)
	altered := func(change func(*x509.Certificate)) []byte {
		c, err := x509.ParseCertificate(good)
		s.must(err)
		c.PublicKey = key.Public()
		change(c)
		der, err := x509.CreateCertificate(cryptorand.Reader, c, c, key.Public(), key)
		s.must(err)
		return der
	}
	own := func(roots ...[]byte) []*pb.TrustDomain { return []*pb.TrustDomain{{Name: domainOf(2), Roots: roots}} }
	for _, c := range []struct {
		problem string
		domains []*pb.TrustDomain
		trusted int
	}{
		{"starts with the ID", []*pb.TrustDomain{other}, 0},
		{"starts with the ID", []*pb.TrustDomain{{Name: domainOf(1), Roots: [][]byte{good}}}, 0},
		{"starts with the ID", []*pb.TrustDomain{{Name: domainOf(2) + "/x", Roots: [][]byte{good}}}, 0},
		{"listed twice", slices.Concat(own(good), own(good)), 1},
		{"not an X.509 certificate", own(nil, good), 1},
		{"do not confine it", own(other.GetRoots()...), 0},
		{"", own(altered(func(*x509.Certificate) {})), 1},
		{"do not confine it", own(altered(func(c *x509.Certificate) { c.ExcludedDNSDomains = nil })), 0},
		{"do not confine it", own(altered(func(c *x509.Certificate) { c.PermittedDNSDomainsCritical = false })), 0},
		{"names other than", own(altered(func(c *x509.Certificate) { c.DNSNames = []string{web.ID(domainOf(1))} })), 0},
		{"names other than", own(altered(func(c *x509.Certificate) { c.URIs[0].Host = domainOf(1) })), 0},
		{"the limit is 4096", own(make([]byte, 5000)), 0},
		{"the limit is 512", own(verbose), 0},
		{"the limit is 16", own(slices.Repeat([][]byte{good}, 17)...), 0},
		{"", own(), 0},
	} {
		s.describe(2, "dc2", &pb.MeshTrust{Domains: c.domains})
		s.want(n, "active", c.problem)
		if got := strings.Count(n.roots(), "BEGIN") - 1; got != c.trusted || len(n.Trust().Domains) != 1+c.trusted {
			t.Errorf("%s: %d roots in %d domains are trusted", c.problem, got, len(n.Trust().Domains))
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		damaged := bytes.Clone(good)
		damaged[random.IntN(len(damaged))] ^= 1 << random.IntN(8)
		if _, err := parseRoot(damaged, domainOf(2)); err == nil {
			t.Fatalf("a damaged root is accepted: %x", damaged)
		}
	}
}

// A verifier that does not choose roots by domain relies on their name constraints.
func TestRoot_IsConfinedToItsDomain(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	by := n.signer.Load()
	for domain, valid := range map[string]bool{domainOf(1): true, domainOf(2): false} {
		id, err := url.Parse(web.ID(domain))
		s.must(err)
		der, err := signLeaf(by.anchor, by.key, id, by.key.Public(), time.Now().Add(-time.Minute), time.Now().Add(time.Hour))
		s.must(err)
		if err := verify(pemText("CERTIFICATE", der), n.roots(), time.Now()); (err == nil) != valid {
			t.Errorf("%s: %v", domain, err)
		}
		for _, name := range []string{web.ID(domainOf(2)), "example.org"} {
			leaf := &x509.Certificate{URIs: []*url.URL{id}, DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
			der, err = x509.CreateCertificate(cryptorand.Reader, leaf, by.anchor, by.key.Public(), by.key)
			if s.must(err); verify(pemText("CERTIFICATE", der), n.roots(), time.Now()) == nil {
				t.Errorf("the DNS name %s is accepted", name)
			}
		}
	}
}
