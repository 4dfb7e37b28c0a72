package message

import (
	"strconv"
	"strings"
)

// Lookup returns a header or a pseudo-header.
func (r *Request) Lookup(name string) (string, bool) {
	switch name {
	case ":method":
		return r.Method, true
	case ":path":
		return r.Target, true
	case ":authority", "host":
		return r.Authority, true
	case ":scheme":
		return r.Scheme(), true
	case "upgrade":
		return r.Upgrade, r.Upgrade != ""
	case "connection":
		if r.Upgrade != "" {
			return "Upgrade", true
		}
	case "content-length":
		if r.Length >= 0 {
			return strconv.FormatInt(r.Length, 10), true
		}
	}
	return r.Header.Lookup(name)
}

// Scheme is that of the connection, unless a trusted proxy has stated a valid one.
func (r *Request) Scheme() string {
	if stated := r.Header.Get("x-forwarded-proto"); strings.EqualFold(stated, "https") || r.Conn.TLS != nil && !strings.EqualFold(stated, "http") {
		return "https"
	}
	return "http"
}

// Parameter returns the first query parameter of a target with a name, without decoding it.
func Parameter(target, name string) (string, bool) {
	_, all, _ := strings.Cut(target, "?")
	for pair := range strings.SplitSeq(all, "&") {
		if key, value, _ := strings.Cut(pair, "="); key == name {
			return value, true
		}
	}
	return "", false
}

// SplitPort splits a Host header. The port includes its colon.
func SplitPort(authority string) (name, port string) {
	if at := strings.LastIndexByte(authority, ':'); at > strings.LastIndexByte(authority, ']') {
		return authority[:at], authority[at:]
	}
	return authority, ""
}
