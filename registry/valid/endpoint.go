package valid

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/netaddr"
)

const (
	maxWebhookURL = 2048
	maxCA         = 64 << 10
)

// WebhookURL checks the URL of an endpoint that the server calls. It never repeats the URL in an
// error, since it may contain a password.
func WebhookURL(field, text string) error {
	const hint = "use a URL such as https://hooks.example.com/events"
	if len(text) > maxWebhookURL {
		return fault.Field(field, "is %d bytes long; the limit is %d", len(text), maxWebhookURL)
	}
	u, err := url.Parse(text)
	switch {
	case text == "":
		return fault.Field(field, "is missing").WithHint(hint)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return fault.Field(field, "must be an http or https URL with a host").WithHint(hint)
	case u.User != nil:
		return fault.Field(field, "must not contain a user name or password").WithHint("have the receiver verify the signature instead")
	case strings.Contains(text, "#"):
		return fault.Field(field, "must not contain a fragment").WithHint("remove it, or write # as %%23")
	case strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fault.Field(field, "must contain only printable ASCII characters without spaces").
			WithHint("percent-encode the path and the query, and write the host in Punycode")
	}
	if port, err := strconv.ParseUint(cmp.Or(u.Port(), "1"), 10, 16); err != nil || port == 0 {
		return fault.Field(field, "must have a port between 1 and 65535")
	}
	return nil
}

// NamesLoopback reports whether a valid URL evidently leads to the loopback interface. Other host
// names are checked when they are resolved.
func NamesLoopback(text string) bool {
	u, _ := url.Parse(text)
	addr, err := netip.ParseAddr(u.Hostname())
	return err == nil && netaddr.ReachesLoopback(addr) || strings.EqualFold(strings.TrimSuffix(u.Hostname(), "."), "localhost")
}

// CA checks and repairs optional CA certificates in PEM format.
func CA(field string, text *string) (err error) {
	switch {
	case *text == "":
		return nil
	case len(*text) > maxCA:
		return fault.Field(field, "is %d bytes long; the limit is %d", len(*text), maxCA)
	}
	if *text, err = PEM(field, *text); err != nil {
		return err
	}
	if _, err := Chain(field, *text); err != nil {
		why, _ := fault.As(err)
		return why.WithHint("provide only CA certificates, in PEM format")
	}
	return nil
}

// Chain parses certificates in PEM format.
func Chain(field, text string) (chain []*x509.Certificate, err error) {
	const hint = "provide the certificates in PEM format, with the server certificate first"
	rest := []byte(text)
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			return nil, fault.Field(field, "contains a private key").WithHint("put the private key in `key`, which is never returned in responses")
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if block.Type == "CERTIFICATE" && err != nil {
			return nil, fault.Field(field, "cannot parse certificate %d: %v", len(chain)+1, err)
		}
		if block.Type != "CERTIFICATE" {
			return nil, fault.Field(field, "contains a %s block, which is not a certificate", Quote(block.Type)).WithHint(hint)
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 || bytes.Contains(rest, []byte("-----BEGIN")) {
		return nil, fault.Field(field, "is not in PEM format").WithHint(hint)
	}
	return chain, nil
}
