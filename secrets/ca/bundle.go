package ca

import (
	"crypto/x509"
	"encoding/pem"

	"supercluster/internal/base/fault"
	"supercluster/internal/certs/pemtext"
)

// maxRoots is how many roots a region has at most: the one in use, and others while it is changed.
const maxRoots = 8

// EncodeBundle gives the roots of a region as peers exchange them: certificates in PEM form.
func EncodeBundle(roots ...*x509.Certificate) []byte {
	var bundle []byte
	for _, root := range roots {
		bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: root.Raw})...)
	}
	return bundle
}

// decodeBundle reads certificates in PEM form; anything else between them is refused.
func decodeBundle(what string, data []byte) ([]*x509.Certificate, error) {
	text, err := pemtext.Repair(string(data))
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s %v", what, err)
	}
	var roots []*x509.Certificate
	for data = []byte(text); ; {
		block, rest := pem.Decode(data)
		if block == nil {
			break
		}
		data = rest
		if block.Type != pemCertificate {
			return nil, fault.New(fault.Invalid, "%s contains a PEM block of type %q; only certificates are allowed", what, block.Type)
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fault.New(fault.Invalid, "%s contains a certificate that cannot be parsed", what)
		}
		if roots = append(roots, cert); len(roots) > maxRoots {
			return nil, fault.New(fault.TooLarge, "%s contains more than %d certificates", what, maxRoots)
		}
	}
	if len(roots) == 0 {
		return nil, fault.New(fault.Invalid, "%s contains no PEM certificate", what)
	}
	return roots, nil
}

// checkRoot refuses a certificate that is not a root of the region, and gives its trust domain.
func checkRoot(root *x509.Certificate, region [16]byte) (trustDomain string, err error) {
	refuse := func(why string, args ...any) (string, error) {
		return "", fault.New(fault.Invalid, "certificate "+Fingerprint(root)+" is not a valid root for region "+RegionText(region)+": "+why, args...)
	}
	switch {
	case !root.BasicConstraintsValid || !root.IsCA || root.KeyUsage&x509.KeyUsageCertSign == 0:
		return refuse("it is not allowed to issue certificates")
	case root.CheckSignatureFrom(root) != nil:
		return refuse("it is not self-signed")
	case root.Subject.SerialNumber != RegionText(region):
		return refuse("it belongs to region %q", root.Subject.SerialNumber)
	case len(root.URIs) != 1:
		return refuse("it has %d URI SANs instead of one", len(root.URIs))
	}
	uri := root.URIs[0]
	if checkTrustDomain(uri.Host) != nil || uri.String() != "spiffe://"+uri.Host {
		return refuse("%q is not the SPIFFE ID of a trust domain", uri)
	}
	return uri.Host, nil
}
