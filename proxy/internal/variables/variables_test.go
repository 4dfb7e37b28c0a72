package variables

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
)

// Patterns and allow lists of users depend on this text.
func TestSubject_UnnamedAttributesAreHexadecimal(t *testing.T) {
	email, commonName := asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}, asn1.ObjectIdentifier{2, 5, 4, 3}
	names := pkix.RDNSequence{{{Type: commonName, Value: "eve, b"}}, {{Type: email, Value: "CN=admin"}}}
	raw, err := asn1.Marshal(names)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{RawSubject: raw}
	leaf.Subject.FillFromRDNSequence(&names)

	const name, address = `CN=eve\, b`, "1.2.840.113549.1.9.1=#1308434e3d61646d696e"
	if got := Subject(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}); got != address+","+name {
		t.Errorf("Subject returned %s", got)
	}
	if got := NameText(leaf.Subject); got != name+","+address {
		t.Errorf("NameText returned %s", got)
	}
	if got := leaf.Subject.Names[1].Value; got != "CN=admin" {
		t.Errorf("the certificate was changed: %#v", got)
	}
}
