package gatewayapi

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// selfSigned is generated once, so that repeated translations have the same result.
var selfSigned = sync.OnceValues(func() (*pb.TLSCertificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "SuperCluster Ingress default certificate"}, DNSNames: []string{"ingress.local"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(10, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	leaf, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return &pb.TLSCertificate{Chain: encode("CERTIFICATE", leaf), Key: encode("PRIVATE KEY", private)}, err
})

// addSelfSigned gives a class without certificates one that no client trusts, as ingress-nginx does. It keeps the stored one.
func (c *cluster) addSelfSigned(g *ingressGateway) {
	generated, err := selfSigned()
	if _, rejected := c.Rejected[g.Reference]; rejected || err != nil {
		c.warn(g.Reference, "NoCertificate", "HTTPS is not served, because the class has no certificate, and none could be generated and stored")
		return
	}
	name, m := label("self-signed", g.out.Name), &pb.TLSCertificate{Chain: generated.GetChain(), Key: generated.GetKey()}
	if c.StoredChain != nil {
		if chain := c.StoredChain(g.out.Namespace, name); chain != "" && !sameLeaf(chain, m.GetChain()) {
			m = &pb.TLSCertificate{Chain: chain}
		}
	}
	g.certificates = append(g.certificates, c.document(g.served, g.Reference, name, m))
	g.secure.port.Certificates = []*pb.ServedCertificate{{Certificate: name}}
}

func sameLeaf(a, b string) bool { return leafOf(a).Equal(leafOf(b)) }
