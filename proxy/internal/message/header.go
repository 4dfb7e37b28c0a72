package message

import (
	"slices"
	"strings"

	"supercluster/xds/routing"
)

// The limits of a block of headers or trailers, which are those of Envoy.
const (
	MaxHeaderBytes = 60 << 10
	MaxHeaders     = 100
)

// SpareFields is the room that a new Header should have for the fields that the proxy adds.
const SpareFields = 4

// Field is one line of a Header. Its name is in lower case.
type Field = routing.Field

// Header is a list of headers or trailers, in their order.
type Header []Field

// Spellings are the header names of an HTTP/1 message as its sender wrote them, apart from those in lower case.
type Spellings []string

// Get returns the first value of a header, or "".
func (h Header) Get(name string) string {
	for n := range h {
		if h[n].Name == name {
			return h[n].Value
		}
	}
	return ""
}

// Lookup returns all values of a header, joined with commas.
func (h Header) Lookup(name string) (value string, found bool) {
	for n := range h {
		if h[n].Name != name {
			continue
		}
		if found {
			return strings.Join(h.Values(name), ","), true
		}
		value, found = h[n].Value, true
	}
	return value, found
}

// Values returns all values of a header.
func (h Header) Values(name string) (all []string) {
	for _, f := range h {
		if f.Name == name {
			all = append(all, f.Value)
		}
	}
	return all
}

// Cookie returns the value of the first cookie with a name, or "".
func (h Header) Cookie(name string) string {
	for _, f := range h {
		if f.Name != "cookie" {
			continue
		}
		for pair := range strings.SplitSeq(f.Value, ";") {
			if key, value, ok := strings.Cut(strings.TrimLeft(pair, " "), "="); ok && key == name {
				return value
			}
		}
	}
	return ""
}

// Add appends a field.
func (h *Header) Add(name, value string) { *h = append(*h, Field{name, value}) }

// Set replaces all values of a header.
func (h *Header) Set(name, value string) {
	h.Del(name)
	h.Add(name, value)
}

// Del removes a header.
func (h *Header) Del(name string) {
	*h = slices.DeleteFunc(*h, func(f Field) bool { return f.Name == name })
}

// Size returns the bytes of all names and values.
func (h Header) Size() (bytes int) {
	for _, f := range h {
		bytes += len(f.Name) + len(f.Value)
	}
	return bytes
}

// EndToEnd removes, in place, the fields that describe one connection or the framing of a message.
func (h Header) EndToEnd() Header {
	connection, _ := h.Lookup("connection")
	kept := h[:0]
	for _, f := range h {
		switch f.Name {
		case "host", "content-length", "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade", "http2-settings":
		case "te":
			if HasToken(f.Value, "trailers") && kept.Get("te") == "" {
				kept = append(kept, Field{"te", "trailers"})
			}
		default:
			// A client must not be able to remove what a proxy in front has said about it.
			if !HasToken(connection, f.Name) || strings.HasPrefix(f.Name, "x-forwarded-") {
				kept = append(kept, f)
			}
		}
	}
	return kept
}

// HasToken reports whether a comma-separated list contains a token, in any letter case.
func HasToken(list, token string) bool {
	for len(list) >= len(token) && list != "" {
		var item string
		if item, list, _ = strings.Cut(list, ","); strings.EqualFold(strings.Trim(item, " \t"), token) {
			return true
		}
	}
	return false
}
