package cli

import (
	"crypto/x509"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/test/testutil/testca"
)

// cmdCerts writes a CA and certificates for the roles of the tests, valid for 127.0.0.1 too, and those that are named with
// an address, valid for that one.
func cmdCerts(ts *testscript.TestScript, _ bool, args []string) {
	ca := testca.New()
	testca.Write(ts.MkAbs("ca"), ca.Certificate)
	for _, arg := range append([]string{"node=127.0.0.1", "ops=127.0.0.1", "reader=127.0.0.1", "proxy=127.0.0.1", "nobody=127.0.0.1"}, args...) {
		name, address, _ := strings.Cut(arg, "=")
		testca.Write(ts.MkAbs(name), ca.Issue(testca.Names(name+".example", address), commonName))
	}
}

// commonName is the name of an operator where it is for people: it decides nothing.
func commonName(c *x509.Certificate) { c.Subject.CommonName = "ops.example" }
