package urlpath

import (
	"cmp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/routing"
)

// EscapedForms returns the forms of a prefix. The first is the one that browsers send.
func EscapedForms(prefix string) []string { return routing.EscapedForms(prefix) }

// Escape writes the percent-encoding of a byte.
func Escape(b *strings.Builder, c byte) { routing.Escape(b, c) }

// Unescape decodes the escape at the beginning of s.
func Unescape(s string) (byte, bool) { return routing.Unescape(s) }

// Unreserved reports whether Envoy decodes the escape of a character.
func Unreserved(c byte) bool { return routing.Unreserved(c) }

// Normalized returns a path as Envoy compares it: without dot segments and needless escapes. The query stays.
func Normalized(path string) string { return routing.Normalized(path) }

// PrefixOf returns the prefix of a route; the default is `/`.
func PrefixOf(r *pb.Route) string { return cmp.Or(r.GetMatch().GetStartsWith(), r.GetPrefix(), "/") }
