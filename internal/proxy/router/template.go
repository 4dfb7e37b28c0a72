package router

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	syntax "supercluster/registry/policy/template"
)

// template is a compiled template, or nil for an empty one.
type template []syntax.Part

func (c *compiler) template(text string) template {
	if text == "" {
		return nil
	}
	parts := syntax.Read(text)
	for _, part := range parts {
		for _, v := range part.Variables {
			if variables[v.Name] == nil {
				c.fail(fmt.Errorf("the built-in proxy does not support the variable %s", v))
			}
		}
	}
	return template(parts)
}

func (t template) expand(q query) string {
	var b strings.Builder
	for _, part := range t {
		b.WriteString(part.Text)
		for _, v := range part.Variables {
			if value := variables[v.Name](q, v.Key); value != "" {
				b.WriteString(value)
				break
			}
		}
	}
	return b.String()
}

var hostname = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	return name
})

// variables are described in docs/traffic/variables.md. No value contains a control character.
var variables = map[string]func(q query, key string) string{
	"authority":      func(q query, _ string) string { return q.OriginalAuthority },
	"scheme":         func(q query, _ string) string { return q.scheme() },
	"method":         func(q query, _ string) string { return q.Method },
	"uri":            func(q query, _ string) string { return q.OriginalTarget },
	"path":           func(q query, _ string) string { return q.path },
	"protocol":       func(q query, _ string) string { return q.Protocol },
	"request_id":     func(q query, _ string) string { return q.Header.Get(requestID) },
	"time":           func(q query, _ string) string { return q.Start.UTC().Format(time.RFC3339) },
	"client_ip":      func(q query, _ string) string { return ipText(q.Client) },
	"client_port":    func(q query, _ string) string { return portOf(q.Client) },
	"peer_ip":        func(q query, _ string) string { return ipText(q.Conn.Peer) },
	"listener_ip":    func(q query, _ string) string { return ipText(q.Conn.Local) },
	"listener_port":  func(q query, _ string) string { return portOf(q.Conn.Local) },
	"proxy_hostname": func(query, string) string { return hostname() },
	syntax.Cookie:    func(q query, key string) string { return q.Header.Cookie(key) },
	syntax.Header: func(q query, key string) string {
		value, _ := q.header(key)
		return value
	},
	syntax.Query: func(q query, key string) string {
		_, value, _ := strings.Cut(q.OriginalTarget, "?")
		if key != "" {
			value, _ = parameter(q.OriginalTarget, key)
		}
		return value
	},
	"host": func(q query, _ string) string {
		name, _ := splitPort(q.OriginalAuthority)
		return strings.ToLower(name)
	},
	"forwarded_for": func(q query, _ string) string {
		hops := q.Header.Get(forwardedFor)
		if last := strings.LastIndexByte(hops, ','); last >= 0 {
			return hops[:last] + ", " + ipText(q.Conn.Peer)
		}
		return ipText(q.Conn.Peer)
	},
	"tls_version":                ofTLS(func(s *tls.ConnectionState) string { return strings.Replace(tls.VersionName(s.Version), " ", "v", 1) }),
	"tls_cipher":                 ofTLS(func(s *tls.ConnectionState) string { return tls.CipherSuiteName(s.CipherSuite) }),
	"tls_server_name":            ofTLS(func(s *tls.ConnectionState) string { return printable(s.ServerName) }),
	"client_certificate_subject": ofTLS(subject),
}

func ofTLS(value func(*tls.ConnectionState) string) func(query, string) string {
	return func(q query, _ string) string {
		if q.Conn.TLS == nil {
			return ""
		}
		return value(q.Conn.TLS)
	}
}

func ipText(addr netip.AddrPort) string {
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
