package routing

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Field is one line of a header. Its name is in lower case.
type Field = struct{ Name, Value string }

// Request is what conditions read from a normalized request.
type Request interface {
	// Fields returns the header lines.
	Fields() []Field
	// Lookup returns a header that is not among the Fields, such as :method, :authority, or :path with the query.
	Lookup(name string) (value string, found bool)
	// Origin returns the name of the listener and the address of the client.
	Origin() (listener string, client netip.Addr)
}

// Match has the conditions of a route. The zero value matches every request.
type Match struct {
	// Start is the text with which all matching paths start.
	Start string
	// Exact allows nothing after Start, and Segments only further segments.
	Exact, Segments bool
	// Pattern, if set, must also match the path.
	Pattern *regexp.Regexp
	// ExceptMethods are the methods that do not match. They are common, and cost less than a Condition.
	ExceptMethods []string
	Conditions    []Condition
}

// Matches reports whether a request matches. path is normalized and has no query. Only the Conditions read q.
func (m *Match) Matches(method, path string, q Request) bool {
	rest, ok := strings.CutPrefix(path, m.Start)
	if !ok || rest != "" && (m.Exact || m.Segments && rest[0] != '/') || slices.Contains(m.ExceptMethods, method) {
		return false
	}
	for _, holds := range m.Conditions {
		if !holds(q) {
			return false
		}
	}
	return m.Pattern == nil || m.Pattern.MatchString(path)
}

// Condition reports whether a request has some property.
type Condition func(Request) bool

// HeaderOptions modify the condition on a header.
type HeaderOptions struct {
	// Invert requires that no line of the header is accepted.
	Invert bool
	// IfMissing is the result for a request without the header, whatever Invert is.
	IfMissing bool
}

// Header requires that one line of a header is accepted. The lines are not joined, or a client could avoid a route by
// adding one.
func Header(name string, accepts func(string) bool, o HeaderOptions) Condition {
	return func(q Request) bool {
		present := false
		for _, f := range q.Fields() {
			if f.Name != name {
				continue
			}
			if accepts(f.Value) {
				return !o.Invert
			}
			present = true
		}
		if present {
			return o.Invert
		}
		if value, found := q.Lookup(name); found {
			return accepts(value) != o.Invert
		}
		return o.IfMissing
	}
}

// Query requires that the first query parameter with a name is accepted. Its value is not decoded.
func Query(name string, accepts func(string) bool) Condition {
	return func(q Request) bool {
		target, _ := q.Lookup(":path")
		value, found := Parameter(target, name)
		return found && accepts(value)
	}
}

// Listener requires that the name of the listener is accepted.
func Listener(accepts func(string) bool) Condition {
	return func(q Request) bool {
		name, _ := q.Origin()
		return accepts(name)
	}
}

// Client requires that the client is in one of some networks, or in none of them if invert is set.
func Client(networks Networks, invert bool) Condition {
	return func(q Request) bool {
		_, client := q.Origin()
		return networks.Contain(client) != invert
	}
}

// Networks is a list of address ranges.
type Networks []netip.Prefix

// Contain reports whether an address is in one of the networks. It ignores the zone.
func (all Networks) Contain(addr netip.Addr) bool {
	return slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Contains(addr.WithZone("")) })
}
