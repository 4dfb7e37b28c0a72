package tlsfiles

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"math/big"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/fault"
)

// Types of PEM blocks.
const (
	pemCertificate = "CERTIFICATE"
	pemKey         = "PRIVATE KEY"
)

// backdate is how far before now certificates begin, for machines whose clocks are behind: an hour off is what a wrong
// time zone makes.
const backdate = 2*time.Hour + 5*time.Minute

// Pair is a certificate with its private key, both in PEM form.
type Pair struct {
	Leaf      *x509.Certificate
	Cert, Key []byte
}

// Authority is a CA that issues certificates for nodes, operators and proxies.
type Authority struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// NewAuthority makes a CA, which may sign no further one.
func NewAuthority(lifetime time.Duration, now time.Time) (Pair, error) {
	serial := newSerial()
	template := &x509.Certificate{
		SerialNumber: serial,
		// The number tells this CA from the next one, which stands beside it for a while when one takes over from the other.
		Subject:   pkix.Name{Organization: []string{"SuperCluster"}, CommonName: "SuperCluster CA " + hex.EncodeToString(serial.Bytes()[:4])},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(lifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	return sign(template, nil)
}

// LoadAuthority reads a CA that NewAuthority made, or another one in the same form.
func LoadAuthority(certPath, keyPath string, now time.Time) (*Authority, error) {
	info, err := os.Stat(keyPath)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read CA key %s", keyPath).WithHint("create a CA with `supercluster tls ca`")
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return nil, fault.New(fault.Invalid, "%s has mode %04o: other users can issue certificates with it", keyPath, mode).WithHint("chmod 600 %s", keyPath)
	}
	c := read(Files{Cert: certPath, Key: keyPath})
	pair, err := c.pair(now)
	if err != nil {
		return nil, err
	}
	if !pair.Leaf.IsCA {
		return nil, fault.New(fault.Invalid, "%s is not a CA certificate and cannot issue certificates", certPath)
	}
	return &Authority{cert: pair.Leaf, key: pair.PrivateKey.(crypto.Signer)}, nil // every key of a pair signs
}

// Issue makes a certificate for names, the first of which is that of its owner. It is good for servers and for clients,
// as a node is both, and ends no later than the CA.
func (a *Authority) Issue(names []string, lifetime time.Duration, now time.Time) (Pair, error) {
	template := &x509.Certificate{
		SerialNumber: newSerial(), NotBefore: now.Add(-backdate), NotAfter: now.Add(lifetime), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if len(names[0]) <= maxCommonName {
		template.Subject.CommonName = names[0]
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			continue
		}
		if err := addName(template, name); err != nil {
			return Pair{}, err
		}
	}
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	return sign(template, a)
}

// maxCommonName is what X.520 allows.
const maxCommonName = 64

// dnsName is a host name, or a wildcard for the names below one.
var dnsName = regexp.MustCompile(`^(\*\.)?[a-zA-Z0-9_]([-a-zA-Z0-9_]{0,61}[a-zA-Z0-9_])?(\.[a-zA-Z0-9_]([-a-zA-Z0-9_]{0,61}[a-zA-Z0-9_])?)*$`)

// lastNumber finds what can only be an address with a mistake: no domain of the highest level is a number.
var lastNumber = regexp.MustCompile(`(^|\.)[0-9]+$`)

// addName puts a name where its form belongs: address, URI, mail or DNS name.
func addName(template *x509.Certificate, name string) error {
	if ip, err := netip.ParseAddr(name); err == nil && ip.Zone() == "" {
		template.IPAddresses = append(template.IPAddresses, ip.Unmap().AsSlice())
		return nil
	}
	switch {
	case strings.Contains(name, "://"):
		u, err := url.Parse(name)
		if err != nil || u.Host == "" {
			return fault.New(fault.Invalid, "%q is not a URI such as spiffe://example.org/ops", name)
		}
		template.URIs = append(template.URIs, u)
	case strings.Count(name, "@") == 1 && dnsName.MatchString(name[strings.Index(name, "@")+1:]) && name[0] != '@':
		template.EmailAddresses = append(template.EmailAddresses, name)
	case dnsName.MatchString(name) && !lastNumber.MatchString(name) && len(name) <= 253:
		template.DNSNames = append(template.DNSNames, name)
	default:
		return fault.New(fault.Invalid, "%q is not a valid certificate name", name).
			WithHint("use a host name or IP address without a port, an email address, or a URI")
	}
	return nil
}

// sign makes a key and a certificate for it, signed by a CA or, without one, by itself.
func sign(template *x509.Certificate, by *Authority) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fault.Wrap(fault.Internal, err, "cannot generate a key")
	}
	if by == nil {
		by = &Authority{cert: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key)
	if err != nil {
		return Pair{}, fault.Wrap(fault.Internal, err, "cannot create a certificate")
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return Pair{}, fault.Wrap(fault.Internal, err, "cannot create a certificate")
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fault.New(fault.Internal, "cannot encode the new key")
	}
	return Pair{
		Leaf: leaf, Cert: pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: der}),
		Key: pem.EncodeToMemory(&pem.Block{Type: pemKey, Bytes: secret}),
	}, nil
}

// newSerial gives 127 random bits: never 0, never negative, never twice.
func newSerial() *big.Int {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // it never fails
	raw[0] = raw[0]&0x7f | 0x40
	return new(big.Int).SetBytes(raw[:])
}

// NamesOf gives the names of the certificate in a file, which must be one for owner: files of two names may be called alike.
func NamesOf(certPath, owner string) ([]string, error) {
	var asked x509.Certificate
	if err := addName(&asked, owner); err != nil {
		return nil, err
	}
	data, err := readPEM(certPath)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read certificate %s", certPath)
	}
	all, err := certificates(data)
	if err != nil || len(all) == 0 {
		return nil, fault.New(fault.Invalid, "%s contains no certificate", certPath)
	}
	names := Names(all[0])
	if !slices.Contains(names, Names(&asked)[0]) {
		return nil, fault.New(fault.Exists, "%s is a certificate for %s, not for %s", certPath, strings.Join(names, ", "), owner).
			WithHint("use --out to choose another directory")
	}
	return names, nil
}
