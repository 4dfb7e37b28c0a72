// Package variables expands the templates of routes and policies in the built-in proxy. It is safe for concurrent use.
package variables

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"supercluster/proxy/internal/message"
	syntax "supercluster/registry/policy/template"
	"supercluster/xds/routing"
)

// Template is a compiled template, or nil for an empty one.
type Template []syntax.Part

// Compile returns an error for a variable that this release does not have.
func Compile(text string) (t Template, _ error) {
	if text != "" {
		t = Template(syntax.Read(text))
	}
	for _, part := range t {
		for _, v := range part.Variables {
			if variables[v.Name] == nil && !ofResponse(v) {
				return nil, fmt.Errorf("the built-in proxy does not support the variable %s", v)
			}
		}
	}
	return t, nil
}

// Expand returns the text for a request.
func (t Template) Expand(q *message.Request) string { return t.ExpandResponse(q, nil) }

// ExpandResponse returns the text for a request and its response, which may be nil.
func (t Template) ExpandResponse(q *message.Request, res *message.Response) string {
	if len(t) == 1 {
		return expand(t[0], q, res)
	}
	var b strings.Builder
	for _, part := range t {
		b.WriteString(expand(part, q, res))
	}
	return b.String()
}

// maxValue is more than a client can send. A template can also read the headers that earlier ones have written.
const maxValue = 64 << 10

func expand(part syntax.Part, q *message.Request, res *message.Response) (value string) {
	for _, v := range part.Variables {
		if ofResponse(v) {
			value = responseValue(v, q, res)
		} else {
			value = variables[v.Name](q, v.Key)
		}
		if value != "" {
			break
		}
	}
	return part.Text + value[:min(len(value), maxValue)]
}

func ofResponse(v syntax.Variable) bool {
	return v.Name == syntax.ResponseHeader || v.Name == syntax.OriginalHeader || v.Name == syntax.OriginalCookie || v.Name == "upstream_address"
}

func responseValue(v syntax.Variable, q *message.Request, res *message.Response) (value string) {
	original := q
	if q.OriginalHeader != nil {
		original = &message.Request{
			Conn: q.Conn, Authority: q.OriginalAuthority, Header: q.OriginalHeader, Length: q.Length, Upgrade: q.Offered(),
		}
	}
	switch {
	case v.Name == syntax.OriginalHeader:
		value, _ = original.Lookup(v.Key)
	case v.Name == syntax.OriginalCookie:
		value = original.Header.Cookie(v.Key)
	case v.Name == "upstream_address":
		value = q.Endpoint
	case res == nil:
	case v.Key == "server" && res.Signed:
		value = res.OriginalServer
	case v.Key == "content-length" && res.Length >= 0:
		value = strconv.FormatInt(res.Length, 10)
	default:
		value, _ = res.Header.Lookup(v.Key)
	}
	return value
}

var hostname = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	return name
})

// variables are described in docs/traffic/variables.md. No value contains a control character.
var variables = map[string]func(q *message.Request, key string) string{
	"authority":      func(q *message.Request, _ string) string { return q.OriginalAuthority },
	"scheme":         func(q *message.Request, _ string) string { return q.Scheme() },
	"method":         func(q *message.Request, _ string) string { return q.Method },
	"uri":            func(q *message.Request, _ string) string { return q.OriginalTarget },
	"path":           func(q *message.Request, _ string) string { return q.Path },
	"protocol":       func(q *message.Request, _ string) string { return q.Protocol },
	"cache_status":   func(r *message.Request, _ string) string { return r.CacheStatus },
	"request_id":     func(q *message.Request, _ string) string { return q.Header.Get("x-request-id") },
	"time":           func(q *message.Request, _ string) string { return q.Start.UTC().Format(time.RFC3339) },
	"client_ip":      func(q *message.Request, _ string) string { return IP(q.Client) },
	"client_port":    func(q *message.Request, _ string) string { return portOf(q.Client) },
	"peer_ip":        func(q *message.Request, _ string) string { return IP(q.Conn.Peer) },
	"listener_ip":    func(q *message.Request, _ string) string { return IP(q.Conn.Local) },
	"listener_port":  func(q *message.Request, _ string) string { return portOf(q.Conn.Local) },
	"proxy_hostname": func(*message.Request, string) string { return hostname() },
	syntax.Cookie:    func(q *message.Request, key string) string { return q.Header.Cookie(key) },
	syntax.Header: func(q *message.Request, key string) string {
		value, _ := q.Lookup(key)
		return value
	},
	syntax.Query: func(q *message.Request, key string) string {
		_, value, _ := strings.Cut(q.OriginalTarget, "?")
		if key != "" {
			value, _ = routing.Parameter(q.OriginalTarget, key)
		}
		return value
	},
	"host": func(q *message.Request, _ string) string {
		return routing.HostName(q.OriginalAuthority)
	},
	"forwarded_for": func(q *message.Request, _ string) string {
		hops := q.Header.Get("x-forwarded-for")
		if last := strings.LastIndexByte(hops, ','); last >= 0 {
			return hops[:last] + ", " + IP(q.Conn.Peer)
		}
		return IP(q.Conn.Peer)
	},
	"tls_version":                ofTLS(func(s *tls.ConnectionState) string { return strings.Replace(tls.VersionName(s.Version), " ", "v", 1) }),
	"tls_cipher":                 ofTLS(func(s *tls.ConnectionState) string { return tls.CipherSuiteName(s.CipherSuite) }),
	"tls_server_name":            ofTLS(func(s *tls.ConnectionState) string { return Printable(s.ServerName) }),
	"client_certificate_subject": ofTLS(Subject),
	syntax.CertificateIssuer:     ofClient(func(c *x509.Certificate) string { return distinguishedName(c.RawIssuer) }),
	syntax.Certificate: ofClient(func(c *x509.Certificate) string {
		return escape(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})))
	}),
	syntax.CertificateStatus: func(q *message.Request, _ string) string {
		if q.Conn.TLS == nil || len(q.Conn.TLS.PeerCertificates) == 0 {
			return "NONE"
		}
		return "SUCCESS"
	},
	syntax.EscapedURI: func(q *message.Request, _ string) string { return escape(q.OriginalTarget) },
}

// escape percent-encodes all but the unreserved characters of a URL.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func ofClient(value func(*x509.Certificate) string) func(*message.Request, string) string {
	return ofTLS(func(s *tls.ConnectionState) string {
		if len(s.PeerCertificates) == 0 {
			return ""
		}
		return value(s.PeerCertificates[0])
	})
}

func ofTLS(value func(*tls.ConnectionState) string) func(*message.Request, string) string {
	return func(q *message.Request, _ string) string {
		if q.Conn.TLS == nil {
			return ""
		}
		return value(q.Conn.TLS)
	}
}

// IP returns the address without its port, or "" for a Unix socket.
func IP(addr netip.AddrPort) string {
	if !addr.IsValid() {
		return ""
	}
	return addr.Addr().String()
}

func portOf(addr netip.AddrPort) string {
	if !addr.IsValid() {
		return ""
	}
	return strconv.Itoa(int(addr.Port()))
}

// Subject returns the subject of the client's certificate in the form of RFC 2253, or "".
func Subject(state *tls.ConnectionState) string {
	if len(state.PeerCertificates) == 0 {
		return ""
	}
	return distinguishedName(state.PeerCertificates[0].RawSubject)
}

func distinguishedName(raw []byte) string {
	var names pkix.RDNSequence
	_, _ = asn1.Unmarshal(raw, &names) // the handshake has parsed it
	for i := range names {
		names[i] = hexIfUnnamed(names[i])
	}
	return Printable(names.String())
}

// NameText is name.String with the values of unnamed attributes in hexadecimal, as in Subject.
func NameText(name pkix.Name) string {
	name.Names = hexIfUnnamed(name.Names)
	return name.String()
}

// hexIfUnnamed makes pkix print the value of an attribute that it has no name for in hexadecimal, as RFC 2253 requires.
// It prints plain strings as text, with which an email address such as "CN=admin" would satisfy a pattern for the common name.
func hexIfUnnamed(attributes []pkix.AttributeTypeAndValue) []pkix.AttributeTypeAndValue {
	type opaque string
	attributes = slices.Clone(attributes)
	for i, a := range attributes {
		if text, ok := a.Value.(string); ok {
			attributes[i].Value = opaque(text)
		}
	}
	return attributes
}

// Printable escapes the bytes that are not printable ASCII, as RFC 2253 does.
func Printable(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' {
			fmt.Fprintf(&b, `\%02X`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
