package meshca

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testring"
)

func keyDER(t *testing.T, key crypto.Signer) []byte {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// userCA is a certificate of the user's own PKI.
type userCA struct {
	cert *x509.Certificate
	key  crypto.Signer
}

func (u userCA) text() string { return pemText("CERTIFICATE", u.cert.Raw) }

// newUserCA returns a CA for a public key, or for a new key if that is nil. Without a parent it is a root.
func (s *site) newUserCA(parent *userCA, public crypto.PublicKey, adjust func(*x509.Certificate)) userCA {
	key, err := generateKey()
	s.must(err)
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: "intermediate"}, NotBefore: time.Now(), NotAfter: time.Now().Add(365 * day),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	if parent == nil {
		t.Subject.CommonName, parent = "root", &userCA{t, key}
	}
	if public == nil {
		public = key.Public()
	}
	if adjust != nil {
		adjust(t)
	}
	der, err := x509.CreateCertificate(rand.Reader, t, parent.cert, public, parent.key)
	s.must(err)
	cert, err := x509.ParseCertificate(der)
	s.must(err)
	return userCA{cert, key}
}

func TestIntermediate_FromRequestToExpiry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, n := newSite(t)
		resp := s.rotate(n, &pb.RotateMeshCARequest{Csr: true})
		if n.Trust() != nil || s.rotate(n, &pb.RotateMeshCARequest{Csr: true}).GetId() != resp.GetId() {
			t.Fatal("a request must keep its key, and trust nothing")
		}
		block, _ := pem.Decode([]byte(resp.GetCsr()))
		csr, err := x509.ParseCertificateRequest(block.Bytes)
		s.must(err)
		s.must(csr.CheckSignature())
		root := s.newUserCA(nil, nil, func(c *x509.Certificate) {
			c.NotAfter, c.PermittedURIDomains = time.Now().Add(100*day), []string{".example.org"}
		})
		middle := s.newUserCA(&root, nil, func(c *x509.Certificate) { c.Subject.CommonName = "middle" })
		own := s.newUserCA(&middle, csr.PublicKey, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) })
		file := "\ufeff" + strings.ReplaceAll(root.text()+strings.TrimSpace(own.text())+middle.text()+root.text(), "\n", "\r\n")
		for range 2 {
			s.rotate(n, &pb.RotateMeshCARequest{Certificate: file})
			s.want(n, "active", "CN=middle")
		}
		leaf := s.issue(n)
		s.must(verify(leaf.Chain, n.roots(), time.Now().Add(-leafBackdate)))
		s.must(verify(leaf.Chain, root.text(), time.Now().Add(time.Minute)))
		if _, until, _ := n.Validity(); !until.Equal(root.cert.NotAfter) {
			t.Errorf("it ends at %s, after its root", until)
		}
		s.pass(n, 96*day)
		s.want(n, "active", "install a new intermediate before")
		s.pass(n, day)
		s.want(n, "active published", "a self-signed CA is replacing")
	})
}

func TestIntermediate_Rejected(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	rejects := func(chain, key string, kind fault.Kind, text string) {
		t.Helper()
		_, err := n.Rotate(t.Context(), &pb.RotateMeshCARequest{Certificate: chain, Key: key}, record.Writer{})
		testring.WantError(t, err, kind, text)
	}
	keyOf := func(u userCA) string { return pemText("PRIVATE KEY", keyDER(t, u.key)) }
	type edit = func(*x509.Certificate)
	for text, c := range map[string]struct{ root, own edit }{
		"is not a CA certificate": {own: func(c *x509.Certificate) { c.IsCA = false }},
		"keyCertSign":             {own: func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageDigitalSignature }},
		"is not valid until":      {own: func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }},
		`"CN=root" expires at`:    {root: func(c *x509.Certificate) { c.NotBefore, c.NotAfter = time.Now().Add(-day), time.Now().Add(-time.Hour) }},
		"expires too soon":        {own: func(c *x509.Certificate) { c.NotAfter = time.Now().Add(30 * time.Minute) }},
		"path length":             {root: func(c *x509.Certificate) { c.MaxPathLenZero = true }},
		"name constraints":        {root: func(c *x509.Certificate) { c.PermittedURIDomains = []string{".example.com"} }},
		"extended key usage":      {own: func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }},
	} {
		root := s.newUserCA(nil, nil, c.root)
		own := s.newUserCA(&root, nil, c.own)
		rejects(own.text()+root.text(), keyOf(own), fault.Invalid, text)
	}
	root := s.newUserCA(nil, nil, nil)
	own := s.newUserCA(&root, nil, nil)
	chain := own.text() + root.text()
	rejects(own.text(), keyOf(own), fault.Invalid, "does not lead to a root")
	rejects(chain, keyOf(root), fault.Invalid, "is a root")
	rejects(root.text(), keyOf(own), fault.Invalid, "no certificate for the key")
	rejects(chain, "", fault.Invalid, "no key is prepared")
	rejects(chain, pemText("ENCRYPTED PRIVATE KEY", []byte{1}), fault.Invalid, "is encrypted")
	rejects(chain[:len(chain)-40], keyOf(own), fault.Invalid, "truncated")
	rejects(keyOf(own), keyOf(own), fault.Invalid, "no PEM block of the type CERTIFICATE")
	s.want(n, "active")

	shared := s.newUserCA(&root, nil, nil)
	anchor, err := selfSign(&x509.Certificate{Subject: shared.cert.Subject, NotAfter: shared.cert.NotAfter}, shared.key, domainOf(2), time.Now())
	s.must(err)
	s.describe(2, "dc2", &pb.MeshTrust{Domains: []*pb.TrustDomain{{Name: domainOf(2), Roots: [][]byte{anchor}}}})
	rejects(shared.text()+root.text(), keyOf(shared), fault.Conflict, `region "dc2" already uses this key`)

	s.rotate(n, &pb.RotateMeshCARequest{Certificate: keyOf(own) + chain, Key: keyOf(own) + chain})
	s.want(n, "active published")
	rejects(s.newUserCA(&root, own.key.Public(), nil).text()+root.text(), keyOf(own), fault.Conflict, "already has this key")
}
