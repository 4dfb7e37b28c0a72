package meshca

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/certs/pemtext"
	"supercluster/registry/workload"
)

const (
	maxChain = 8
	// minRemaining is the shortest remaining validity of an intermediate that is accepted.
	minRemaining = time.Hour
)

// signingRequest returns a request for an intermediate certificate in PEM format.
func signingRequest(s *pb.StoredAuthority, key crypto.Signer) (string, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: subject(s), URIs: []*url.URL{{Scheme: "spiffe", Host: s.GetAuthority().GetTrustDomain()}},
		ExtraExtensions: []pkix.Extension{
			{Id: asn1.ObjectIdentifier{2, 5, 29, 19}, Critical: true, Value: []byte{0x30, 6, 1, 1, 0xff, 2, 1, 0}}, // CA, path length 0
			{Id: asn1.ObjectIdentifier{2, 5, 29, 15}, Critical: true, Value: []byte{3, 2, 1, 6}},                   // keyCertSign, cRLSign
		},
	}, key)
	if err != nil {
		return "", fault.Wrap(fault.Internal, err, "cannot create the certificate signing request")
	}
	return pemText("CERTIFICATE REQUEST", der), nil
}

func pemBlocks(field, text string) (blocks []*pem.Block, err error) {
	if text, err = pemtext.Repair(text); err != nil {
		return nil, fault.Field(field, "%v", err)
	}
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	return blocks, nil
}

// parseCertificates returns the distinct certificates in a text, which may also contain the key.
func parseCertificates(text string) (all []*x509.Certificate, err error) {
	blocks, err := pemBlocks("certificate", text)
	for _, block := range blocks {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fault.Field("certificate", "certificate %d cannot be parsed: %v", len(all)+1, err)
		}
		if !slices.ContainsFunc(all, c.Equal) {
			all = append(all, c)
		}
		if len(all) > maxChain {
			return nil, fault.Field("certificate", "contains more than %d certificates", maxChain).WithHint("include only the intermediate and its chain")
		}
	}
	if err == nil && len(all) == 0 {
		return nil, fault.Field("certificate", "contains no PEM block of the type CERTIFICATE").WithHint("specify the signed intermediate together with its chain")
	}
	return all, err
}

func parseKey(text string) (crypto.Signer, error) {
	blocks, err := pemBlocks("key", text)
	if err != nil {
		return nil, err
	}
	blocks = slices.DeleteFunc(blocks, func(b *pem.Block) bool { return !strings.HasSuffix(b.Type, "PRIVATE KEY") })
	if len(blocks) != 1 {
		return nil, fault.Field("key", "must contain one private key in PEM format, but has %d", len(blocks))
	}
	var parsed any
	switch b := blocks[0]; {
	case b.Type == "ENCRYPTED PRIVATE KEY" || b.Headers["Proc-Type"] != "":
		return nil, fault.Field("key", "is encrypted").WithHint("decrypt it with `openssl pkey`, and pipe the result to --key -")
	case b.Type == "EC PRIVATE KEY":
		parsed, err = x509.ParseECPrivateKey(b.Bytes)
	case b.Type == "RSA PRIVATE KEY":
		parsed, err = x509.ParsePKCS1PrivateKey(b.Bytes)
	default:
		parsed, err = x509.ParsePKCS8PrivateKey(b.Bytes)
	}
	if key, ok := parsed.(crypto.Signer); err == nil && ok && supported(key.Public()) {
		return key, nil
	}
	return nil, fault.Field("key", "must be a PKCS #8, PKCS #1 or SEC 1 key: %s", supportedKeys)
}

// certifies returns a test for the certificates of a public key in PKIX format.
func certifies(public []byte) func(*x509.Certificate) bool {
	return func(c *x509.Certificate) bool { return slices.Equal(c.RawSubjectPublicKeyInfo, public) }
}

// certify completes an authority that has only a key with the intermediate for that key.
//
// The anchor is a self-signed certificate with the subject and key of the intermediate, so leaves
// verify against both. Trusting the user's root instead would let every other CA below it, including
// that of another region, issue the identities of this one.
func certify(s *pb.StoredAuthority, key crypto.Signer, all []*x509.Certificate, now time.Time) error {
	i := slices.IndexFunc(all, certifies(s.GetPublicKey()))
	if i < 0 {
		return fault.Field("certificate", "contains no certificate for the key").WithHint("specify the certificate that was issued for this key or signing request")
	}
	own, d := all[i], s.GetAuthority()
	if err := checkIntermediate(own); err != nil {
		return err
	}
	chain, err := verifyChain(own, key, all, d.GetTrustDomain(), now)
	if err != nil {
		return err
	}
	until := own.NotAfter
	for _, c := range chain {
		s.Chain, until = append(s.Chain, c.Raw), earlier(until, c.NotAfter)
	}
	d.External, d.Issuer, d.NotBefore, d.NotAfter = true, strings.ToValidUTF8(own.Issuer.String(), "?"), timestamppb.New(own.NotBefore), timestamppb.New(until)
	if until.Sub(now) < minRemaining || !now.Before(nextRotation(s)) {
		return fault.Field("certificate", "its chain expires too soon, at %s", stamp(until)).WithHint("issue an intermediate that is valid for longer")
	}
	if s.Anchor, err = selfSign(&x509.Certificate{RawSubject: own.RawSubject, SubjectKeyId: own.SubjectKeyId, NotAfter: until}, key, d.GetTrustDomain(), now); err != nil {
		return err
	}
	if _, err := parseRoot(s.GetAnchor(), d.GetTrustDomain()); err != nil {
		return fault.Field("certificate", "peers would reject the intermediate: %v", err)
	}
	return nil
}

func checkIntermediate(c *x509.Certificate) error {
	const extensions = "sign it with basicConstraints=critical,CA:TRUE, keyUsage=critical,keyCertSign and subjectKeyIdentifier=hash"
	switch {
	case !c.IsCA:
		return fault.Field("certificate", "%q is not a CA certificate", c.Subject).WithHint(extensions)
	case c.KeyUsage&x509.KeyUsageCertSign == 0:
		return fault.Field("certificate", "%q lacks the key usage keyCertSign", c.Subject).WithHint(extensions)
	case len(c.SubjectKeyId) == 0:
		return fault.Field("certificate", "%q has no subject key identifier", c.Subject).WithHint(extensions)
	case len(c.Subject.Names) == 0:
		return fault.Field("certificate", "the intermediate has an empty subject")
	case selfSigned(c):
		return fault.Field("certificate", "%q is a root, not an intermediate", c.Subject).WithHint("keep the root offline, and sign the output of `supercluster mesh ca rotate --csr` with it")
	default:
		return nil
	}
}

// verifyChain returns the path from an intermediate to a root. It verifies a sample leaf, so that all
// constraints of the path apply.
func verifyChain(own *x509.Certificate, key crypto.Signer, all []*x509.Certificate, domain string, now time.Time) ([]*x509.Certificate, error) {
	at := now.Add(leafBackdate) // the clock of the user's CA may be ahead
	id, err := url.Parse(workload.Name{Tenant: "default", Namespace: "default", Name: "sample"}.ID(domain))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "the trust domain is invalid")
	}
	der, err := signLeaf(own, key, id, key.Public(), now, at.Add(time.Minute))
	if err != nil {
		return nil, err
	}
	sample, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fault.Field("certificate", "the certificates that it signs are invalid: %v", err)
	}
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: at}
	for _, c := range all {
		if selfSigned(c) {
			opts.Roots.AddCert(c)
		} else {
			opts.Intermediates.AddCert(c)
		}
	}
	var chains [][]*x509.Certificate
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		opts.KeyUsages = []x509.ExtKeyUsage{usage}
		if chains, err = sample.Verify(opts); err != nil {
			return nil, chainFault(err, domain, now)
		}
	}
	return chains[0][1:], nil
}

func chainFault(err error, domain string, now time.Time) error {
	var invalid x509.CertificateInvalidError
	if !errors.As(err, &invalid) {
		return fault.Field("certificate", "the intermediate does not lead to a root in the same file: %v", err).WithHint("append its chain, up to and including the root")
	}
	switch c := invalid.Cert; {
	case invalid.Reason == x509.Expired && now.Before(c.NotBefore):
		return fault.Field("certificate", "%q is not valid until %s, and the clock of this node shows %s", c.Subject, stamp(c.NotBefore), stamp(now))
	case invalid.Reason == x509.Expired:
		return fault.Field("certificate", "%q expires at %s, and the clock of this node shows %s", c.Subject, stamp(c.NotAfter), stamp(now))
	case invalid.Reason == x509.TooManyIntermediates:
		return fault.Field("certificate", "the path length of %q does not allow this intermediate", c.Subject).WithHint("sign it with a CA that may issue CA certificates")
	case invalid.Reason == x509.CANotAuthorizedForThisName:
		return fault.Field("certificate", "the name constraints of the chain do not permit the URI domain %s", domain)
	case invalid.Reason == x509.IncompatibleUsage:
		return fault.Field("certificate", "the extended key usage of the chain must allow both serverAuth and clientAuth")
	default:
		return fault.Field("certificate", "the chain is invalid: %v", err)
	}
}
