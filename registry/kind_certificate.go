package registry

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/acmespec"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/secrets/envelope"
)

// CertificateView is a certificate as the view shows it. Its key is encrypted.
type CertificateView = RecordView[*pb.TLSCertificate]

// Certificate finds a certificate of a namespace.
func (v *View) Certificate(in NamespaceKey, name string) (*CertificateView, bool) {
	return findPolicy[*CertificateView](v, record.KindCertificate, in.Tenant, in.Namespace, name)
}

// Certificates lists the certificates of a namespace.
func (v *View) Certificates(in NamespaceKey) iter.Seq[*CertificateView] {
	return policies[*CertificateView](v, record.KindCertificate, in.Tenant, in.Namespace)
}

// certificateKind is the kind of records that hold a private key. Only the view and a rollback have it, encrypted.
func certificateKind() Kind {
	k := placedKind[*pb.TLSCertificate]{
		kind: record.KindCertificate, event: pb.Kind_KIND_CERTIFICATE, words: Words{"certificate", "certificate", "certificates", nil},
		judges: true, normal: normalCertificate,
	}
	row := k.row()
	row.Resource.normal = func(m proto.Message) (proto.Message, error) {
		out, err := k.check(m)
		if err != nil {
			return nil, err
		}
		return withoutKey(out.(*pb.TLSCertificate)), nil
	}
	row.Resource.put = func(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
		in := proto.CloneOf(m.(*pb.TLSCertificate))
		if in.GetAcme() != nil {
			if _, err := k.check(in); err != nil {
				return record.Op{}, nil, err
			}
			return putACME(v, in, c, w)
		}
		if err := cmp.Or(keepAutomatic(v, in), shareCertificate(v, in)); err != nil {
			return record.Op{}, nil, err
		}
		if err := sealKey(v, in, w); err != nil {
			return record.Op{}, nil, err
		}
		op, out, err := k.put(v, in, c, w)
		if err != nil {
			return record.Op{}, nil, err
		}
		return op, withRegionNames(v, withoutKey(out.(*pb.TLSCertificate))), nil
	}
	row.Resource.show = func(v *View, _ NamespaceKey, r *record.Record) proto.Message {
		m := &pb.TLSCertificate{}
		if proto.Unmarshal(r.Value, m) != nil {
			return nil
		}
		if v == nil { // to write it again
			return m
		}
		return withRegionNames(v, withoutKey(m))
	}
	row.Watch.value = func(_ string, _ NamespaceKey, r *record.Record) proto.Message {
		m := &pb.TLSCertificate{}
		_ = proto.Unmarshal(r.Value, m) // never fall back to the stored value, which contains the key
		return withoutKey(m)
	}
	return row
}

func withoutKey(m *pb.TLSCertificate) *pb.TLSCertificate {
	out := proto.CloneOf(m)
	out.Key, out.Sealed = "", nil
	acmespec.TakeSecrets(out.GetAcme())
	return out
}

// normalCertificate checks a chain, and the key if there is one.
func normalCertificate(m *pb.TLSCertificate) error {
	m.Status, m.Automatic = nil, false
	if m.GetAcme() != nil {
		return normalACME(m)
	}
	if err := repairCertificate(m); err != nil {
		return err
	}
	chain, err := chainOf(m.GetChain())
	if err != nil {
		return err
	}
	if err := servable(chain[0]); err != nil {
		return err
	}
	m.Names, m.Expires = certificateNames(chain[0]), timestamppb.New(chain[0].NotAfter)
	if m.GetKey() == "" {
		return nil
	}
	return fitsKey(m.GetChain(), m.GetKey())
}

func repairCertificate(m *pb.TLSCertificate) (err error) {
	if m.Chain, err = valid.PEM("certificate.chain", m.GetChain()); err != nil {
		return err
	}
	m.Key, err = valid.PEM("certificate.key", m.GetKey())
	return err
}

// chainOf reads the certificates of a chain. There is at least one.
func chainOf(text string) ([]*x509.Certificate, error) { return valid.Chain("certificate.chain", text) }

// certificateNames lists the names that a certificate is for.
func certificateNames(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// sealKey encrypts the key of a certificate that is to be written, or takes the one that is there.
func sealKey(v *View, m *pb.TLSCertificate, w Write) error {
	if _, exists := v.Certificate(NamespaceOf(m.GetTenant(), m.GetNamespace()), m.GetName()); exists && m.GetKey() != "" {
		w.Secrets = w.Secrets.Replacing()
	}
	if err := canSeal(w.Secrets); err != nil {
		return err
	}
	at, _, err := v.resolve("certificate", m.GetTenant(), m.GetNamespace())
	if err != nil {
		return err
	}
	if err := repairCertificate(m); err != nil {
		return err
	}
	chain, err := chainOf(m.GetChain())
	if err != nil {
		return err
	}
	if end, now := chain[0].NotAfter, time.Unix(0, w.Writer.Time); now.After(end) {
		return fault.Field("certificate.chain", "expired on %s", end.UTC().Format(time.DateTime)).WithHint("provide a renewed certificate")
	}
	if old, ok := v.Certificate(at, m.GetName()); ok && old.Message.GetAcme() != nil && m.GetKey() == "" && m.GetSealed() == nil {
		if m.Key, err = OpenKey(w.Secrets, at, old.Message); err != nil { // its other secrets are dropped
			return err
		}
	}
	if m.GetKey() == "" {
		if m.GetSealed() == nil {
			old, ok := v.Certificate(at, m.GetName())
			if !ok || old.Message.GetAcme() != nil {
				return fault.Field("certificate.key", "is missing").WithHint("provide the private key in PEM format; later updates can omit it to keep the stored key")
			}
			m.Sealed = old.Message.GetSealed()
		}
		key, err := OpenKey(w.Secrets, at, m)
		if err != nil {
			return err
		}
		if err := fitsKey(m.GetChain(), key); err != nil {
			return fault.Field("certificate.key", "is missing, and the stored key does not match this chain").WithHint("provide the private key as well")
		}
		return nil
	}
	if err := fitsKey(m.GetChain(), m.GetKey()); err != nil {
		return err
	}
	s, err := w.Secrets.Seal(SealedFor(at, m), []byte(m.GetKey()), w.NewID)
	m.Key, m.Sealed = "", &pb.SealedKey{Key: s.Key, DataKey: s.DataKey, Data: s.Data}
	return err
}

// OpenKey decrypts the private key of a certificate.
func OpenKey(k *envelope.Key, in NamespaceKey, m *pb.TLSCertificate) (string, error) {
	secrets, err := openSecrets(k, in, m)
	return secrets.GetKey(), err
}

// certificate notes that the gateways differ which name a certificate.
func (s *step) certificate(p *contentsStep, name string) {
	s.indexACME(p, name)
	s.guestCertificate(Ref{p.key, record.KindCertificate, name})
	prefix := policyIndex(record.KindGateway, "")
	tree.Of(p.policies).Ascend(prefix, func(at string, g policyView) bool {
		if !strings.HasPrefix(at, prefix) {
			return false
		}
		gateway := g.(*GatewayView).Message
		if slices.Contains(CertificatesOf(gateway), name) || strings.HasPrefix(name, acmespec.AutomaticPrefix) && HasACME(gateway) {
			s.changes.gateway(GatewayKey{p.key, gateway.GetName()})
		}
		return true
	})
}

// CertificatesOf lists the stored certificates that a gateway names. CertificateRef resolves them.
func CertificatesOf(g *pb.Gateway) (names []string) {
	seen := map[string]bool{}
	for _, l := range g.GetListeners() {
		for _, c := range l.GetCertificates() {
			if name := c.GetCertificate(); policy.IsCertificateName(name) && !seen[name] {
				names, seen[name] = append(names, name), true
			}
		}
	}
	for _, name := range append([]string{g.GetBackendCertificate()}, g.GetBackendCertificates()...) {
		if name != "" && !seen[name] {
			names, seen[name] = append(names, name), true
		}
	}
	return names
}

// expiresSoon is how long before its end a certificate is warned of.
const expiresSoon = 30 * 24 * time.Hour

// CertificateWarnings says that a certificate ends soon.
func CertificateWarnings(m *pb.TLSCertificate, now time.Time) []string {
	if m.GetAcme() != nil { // the region renews it
		return nil
	}
	if chain, err := chainOf(m.GetChain()); err == nil && now.Before(chain[0].NotBefore) {
		return []string{"the certificate is not valid before " + chain[0].NotBefore.UTC().Format(time.DateTime) + " UTC: clients will reject it until then"}
	}
	if left := m.GetExpires().AsTime().Sub(now); left < expiresSoon {
		return []string{"the certificate expires on " + m.GetExpires().AsTime().Format(time.DateTime) + ": renew it"}
	}
	return nil
}

// minRSABits is the smallest RSA key that Envoy loads.
const minRSABits = 2048

// servable rejects a server certificate that Envoy does not load.
func servable(c *x509.Certificate) error {
	const field = "certificate.chain"
	const keys = "issue a certificate with an RSA key of at least 2048 bits, or an ECDSA key on P-256, P-384 or P-521"
	switch key := c.PublicKey.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < minRSABits {
			return fault.Field(field, "has an RSA key of %d bits, which Envoy cannot load", key.N.BitLen()).WithHint(keys)
		}
	case *ecdsa.PublicKey:
		if curve := key.Params(); curve.BitSize < 256 {
			return fault.Field(field, "has an ECDSA key on %s, which Envoy cannot load", curve.Name).WithHint(keys)
		}
	case ed25519.PublicKey:
	default:
		return fault.Field(field, "has a key type that Envoy cannot load").WithHint(keys)
	}
	if c.Subject.CommonName == "" && len(c.DNSNames)+len(c.IPAddresses)+len(c.URIs)+len(c.EmailAddresses) == 0 {
		return fault.Field(field, "has neither a common name nor a subject alternative name, so Envoy cannot load it").
			WithHint("issue a certificate for the hosts that it serves")
	}
	for _, extension := range c.Extensions {
		if extension.Id.Equal(asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24}) { // TLS Feature, RFC 7633
			return fault.Field(field, "requires OCSP stapling (Must-Staple), and Envoy cannot load it without an OCSP response").
				WithHint("issue a certificate without the Must-Staple extension")
		}
	}
	return nil
}

// fitsKey rejects a key that is not that of the first certificate. No error shows any part of it.
func fitsKey(chain, key string) error {
	const field = "certificate.key"
	found := false
	for block, rest := pem.Decode([]byte(key)); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
			return fault.Field(field, "is encrypted with a passphrase, so proxies cannot use it").
				WithHint("remove the passphrase with `openssl pkey -in KEY -out PLAIN`; the region encrypts keys before storing them")
		case block.Type == "OPENSSH PRIVATE KEY":
			return fault.Field(field, "is an SSH key").WithHint("provide the private key that the certificate was issued for")
		}
		found = found || strings.HasSuffix(block.Type, "PRIVATE KEY")
	}
	if !found {
		return fault.Field(field, "contains no private key in PEM format").WithHint("provide the contents of the key file, including its BEGIN and END lines")
	}
	n := 1
	for block, rest := pem.Decode([]byte(chain)); block != nil; block, rest = pem.Decode(rest) {
		switch _, err := tls.X509KeyPair(pem.EncodeToMemory(block), []byte(key)); {
		case err == nil && n == 1:
			return nil
		case err == nil:
			return fault.Field("certificate.chain", "is in the wrong order: the key belongs to certificate %d", n).
				WithHint("put the server's certificate first, followed by its issuers")
		case n == maxKeyTrials:
			rest = nil
		}
		n++
	}
	return fault.Field(field, "does not match the first certificate in `chain`, or is not a valid PEM private key").
		WithHint("for a matching pair, `openssl pkey -in KEY -pubout` and `openssl x509 -in CHAIN -noout -pubkey` print the same public key")
}

// maxKeyTrials limits the certificates of a chain that a key is compared with, since each
// comparison parses the key again.
const maxKeyTrials = 5

// maxNamedSecrets bounds the certificates that one problem names.
const maxNamedSecrets = 50

// SecretProblems describes the certificates and webhooks whose secret cannot be decrypted with key,
// which may be nil. There is one entry for each cause, and it names the records and the fix.
func SecretProblems(v *View, key *envelope.Key) (problems []string) {
	var causes []string
	names := map[string][]string{}
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			in := NamespaceKey{Tenant: tenant.GetName(), Namespace: namespace.GetName()}
			for c := range v.Certificates(in) {
				cause := decryptionFailure(key, in, c.Message)
				if cause == "" {
					continue
				}
				if names[cause] == nil {
					causes = append(causes, cause)
				}
				names[cause] = append(names[cause], in.Tenant+"/"+in.Namespace+"/"+c.Message.GetName())
			}
		}
	}
	for _, cause := range causes {
		problems = append(problems, secretOwners("certificate", names[cause])+" cannot be decrypted: "+cause)
	}
	return append(problems, webhookSecretProblems(v, key)...)
}

// decryptionFailure says why a private key cannot be decrypted; empty if it can.
func decryptionFailure(key *envelope.Key, in NamespaceKey, m *pb.TLSCertificate) string {
	needed, replace := m.GetSealed().GetKey(), "upload the private key again"
	if m.GetAcme() != nil {
		replace = "delete the certificate and apply it again"
	}
	key, err := key.Resolve(needed)
	switch {
	case err != nil:
		return "this node is sealed"
	case key == nil:
		return fmt.Sprintf("secrets.key is not set; set it to the file with key %s", needed)
	case key.ID() != needed:
		return fmt.Sprintf("secrets.key contains key %s; set it to the file with key %s, or %s", key.ID(), needed, replace)
	}
	if _, err := OpenKey(key, in, m); err != nil {
		return "secrets.key is correct, but the stored data is corrupt; " + replace
	}
	return ""
}

func secretOwners(kind string, names []string) string {
	switch {
	case len(names) == 1:
		return kind + " " + names[0]
	case len(names) > maxNamedSecrets:
		return fmt.Sprintf("%ss %s and %d more", kind, strings.Join(names[:maxNamedSecrets], ", "), len(names)-maxNamedSecrets)
	default:
		return kind + "s " + strings.Join(names, ", ")
	}
}
