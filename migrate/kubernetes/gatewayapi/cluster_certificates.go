package gatewayapi

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// readCertificate returns the certificate and the key in a Secret. Its errors contain neither.
func (c *cluster) readCertificate(secret Reference) (*pb.TLSCertificate, error) {
	if !secret.is("", "Secret") || c.find(secret) == nil {
		return nil, fault.New(fault.NotFound, "%s does not exist or is not a Secret", secret)
	}
	if reason, ok := c.Rejected[secret]; ok {
		return nil, fault.New(fault.Invalid, "%s: %s", secret, reason)
	}
	data := c.find(secret).root.get("data")
	chain, chainErr := base64.StdEncoding.DecodeString(data.get("tls.crt").value())
	key, keyErr := base64.StdEncoding.DecodeString(data.get("tls.key").value())
	if chainErr != nil || keyErr != nil || len(chain) == 0 || len(key) == 0 {
		return nil, fault.New(fault.Invalid, "%s lacks tls.crt or tls.key", secret)
	}
	m := &pb.TLSCertificate{Name: "check", Chain: strings.ToValidUTF8(string(chain), "?"), Key: strings.ToValidUTF8(string(key), "?")}
	if err := c.valid(m); err != nil {
		return nil, fault.New(fault.Invalid, "%s: %v", secret, err)
	}
	return m, nil
}

// certificateName depends on the UID, so that a Secret that was deleted and created again has no earlier certificate.
func (c *cluster) certificateName(s *served, secret Reference) string {
	return label(secret.Name, s.out.Name, secret.String(), c.find(secret).root.get("metadata", "uid").value())
}

// choice is the certificate that a gateway has for a Secret.
type choice struct {
	message *pb.TLSCertificate
	// stale is set if the Secret cannot be used. The message then has the stored chain and no key, which keeps the stored key.
	stale *problem
}

// chooseCertificate returns the certificate in a Secret or, while the Secret exists but cannot be used, the last one
// that the region has stored for it. A chain that check rejects is not used.
func (c *cluster) chooseCertificate(s *served, secret Reference, check func(chain string) error) (choice, error) {
	if earlier, ok := s.chosen[secret]; ok { // all uses share one document
		return earlier, check(earlier.message.GetChain())
	}
	m, err := c.readCertificate(secret)
	if err == nil {
		err = check(m.GetChain())
	}
	if err == nil || fault.Is(err, fault.NotFound) || c.StoredChain == nil {
		return choice{message: m}, err
	}
	name := c.certificateName(s, secret)
	chain := c.StoredChain(s.out.Namespace, name)
	if c.chains[s.out.Namespace+"/"+name] = chain; chain == "" || check(chain) != nil {
		return choice{}, err
	}
	return choice{&pb.TLSCertificate{Chain: chain}, problemf("InvalidCertificateRef", "%v; the last valid certificate is used instead", err)}, nil
}

func anyChain(string) error { return nil }

// addCertificate returns the name of the document for a Secret.
func (c *cluster) addCertificate(s *served, secret Reference, chosen choice) string {
	name := c.certificateName(s, secret)
	if !s.names[name] {
		s.names[name], s.chosen[secret], s.certificates = true, chosen, append(s.certificates, c.document(s, secret, name, chosen.message))
	}
	return name
}

func (c *cluster) certificate(l *listener, _ *field, secret Reference) (*pb.ServedCertificate, error) {
	s := c.servedAs[l.parent.gateway]
	chosen, err := c.chooseCertificate(s, secret, func(chain string) error {
		// Proxies select a certificate by its names, and the first of equals.
		for _, name := range namesIn(chain) {
			if other := l.displaced(name); other != nil && !s.claimed[l.Port][name] {
				return fault.New(fault.Conflict, "%s is also valid for %s, which belongs to the listener %s of %s", secret, name, other.name, other.parent.Reference)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if s.claimed[l.Port] == nil {
		s.claimed[l.Port] = map[string]bool{}
	}
	for _, name := range namesIn(chosen.message.GetChain()) {
		s.claimed[l.Port][name] = true
	}
	if p := chosen.stale; p != nil {
		l.stale = p
		c.warn(l.parent.Reference, p.reason, "%s", p.message)
	}
	return &pb.ServedCertificate{Certificate: c.addCertificate(s, secret, chosen)}, nil
}

// displaced returns the listener of another namespace that serves a host name, or nil.
func (l *listener) displaced(name string) *listener {
	var owner *listener
	for _, other := range l.parent.gateway.ports[l.Port] {
		if covers(other.hostname, name) && (owner == nil || covers(owner.hostname, other.hostname)) {
			owner = other
		}
	}
	if owner == nil || owner.parent.Namespace == l.parent.Namespace {
		return nil
	}
	return owner
}

// leafOf returns the first certificate of a chain, or nil.
func leafOf(chain string) *x509.Certificate {
	chain, _ = valid.PEM("", chain) // the chain has been validated, but may need the repairs that the region makes
	block, _ := pem.Decode([]byte(chain))
	if block == nil {
		return nil
	}
	leaf, _ := x509.ParseCertificate(block.Bytes) // it is nil after an error
	return leaf
}

// namesIn returns the host names for which the first certificate of a chain is valid.
func namesIn(chain string) (names []string) {
	leaf := leafOf(chain)
	if leaf == nil {
		return nil
	}
	for _, name := range leaf.DNSNames {
		names = append(names, strings.ToLower(name))
	}
	if len(names) == 0 {
		return []string{strings.ToLower(leaf.Subject.CommonName)}
	}
	return names
}
