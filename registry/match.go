package registry

import (
	"net/netip"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/idna"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
)

// normalHosts checks the hosts of a route and writes them as browsers send them.
func normalHosts(out *pb.Route) error {
	switch n := len(out.GetHosts()); {
	case n == 0:
		return fault.Field("route.hosts", "is empty").WithHint("specify a host, or `*` for all hosts")
	case n > maxHosts:
		return fault.Field("route.hosts", "has %d hosts, the limit is %d", n, maxHosts)
	}
	at := make(map[string]int, len(out.GetHosts()))
	for i, h := range out.GetHosts() {
		field := indexed("route.hosts", i)
		h = plainHost(h)
		if err := host(field, h); err != nil {
			return err
		}
		if first, twice := at[h]; twice {
			return fault.Field(field, "%q is a duplicate of %s", h, indexed("route.hosts", first))
		}
		at[h] = i
		out.Hosts[i] = h
	}
	return nil
}

// plainHost writes a host as a browser does: in lower case, without a dot at its end, other letters than ASCII's in punycode, and
// an IPv6 address in brackets. What is no host stays for the check to refuse.
func plainHost(s string) string {
	s = strings.TrimSuffix(strings.ToLower(s), ".")
	if addr, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil && addr.Is6() && addr.Zone() == "" {
		return "[" + addr.String() + "]"
	}
	wild, name := "", s
	if rest, ok := strings.CutPrefix(s, "*."); ok {
		wild, name = "*.", rest
	}
	if strings.ContainsFunc(name, func(r rune) bool { return r >= 0x80 }) && !strings.ContainsFunc(name, isQuote) {
		if ascii, err := idna.Lookup.ToASCII(name); err == nil {
			return wild + ascii
		}
	}
	return s
}

func isQuote(r rune) bool { return unicode.Is(unicode.Quotation_Mark, r) }

// host checks a host of a route: an exact name or address, `*` for all, or `*.` and a name.
func host(field, s string) error {
	if s == "" {
		return fault.Field(field, "is empty").WithHint("specify a host, or `*` for all hosts")
	}
	if err := line(field, s, maxHost); err != nil {
		return err
	}
	if s == "*" || isHost(strings.TrimPrefix(s, "*.")) || isAddress(s) {
		return nil
	}
	err := fault.Field(field, "%s is not a valid host name", shown(s))
	if strings.ContainsFunc(s, isQuote) {
		return err.WithHint("remove the quotation marks; YAML treats typographic quotes as part of the value")
	}
	if _, _, ok := strings.Cut(s, "://"); ok {
		return err.WithHint("remove the scheme and path; specify the path of a route in prefix")
	}
	if at := strings.LastIndexByte(s, ':'); at > 0 && (isHost(strings.TrimPrefix(s[:at], "*.")) || isAddress(s[:at])) {
		return err.WithHint("remove the port; a route applies to every port of the proxy")
	}
	return err.WithHint("use a host name, `*` for all hosts, or a wildcard such as `*.example.org`")
}

// isAddress reports whether s is an IPv6 address in brackets.
func isAddress(s string) bool {
	addr, err := netip.ParseAddr(strings.Trim(s, "[]"))
	return err == nil && s == "["+addr.String()+"]"
}

// noPath are the characters that no path holds as they are: proxies escape or replace them before they compare.
const noPath = "\\\"<>^`{|}"

// CheckPrefix checks a path prefix. What passes matches the paths that clients make of it.
func CheckPrefix(field, s string) error {
	if err := line(field, s, maxPath); err != nil {
		return err
	}
	switch {
	case !strings.HasPrefix(s, "/"):
		return fault.Field(field, "%s must start with `/`", shown(s))
	case strings.ContainsAny(s, "?# "):
		return fault.Field(field, "%s contains `?`, `#` or a space", shown(s)).WithHint("only the path is matched; encode a space as %%20")
	case strings.Contains(s, "%00"):
		return fault.Field(field, "%s contains %%00, which proxies reject in a path", shown(s)).WithHint("use the part of the path that precedes it")
	}
	if at := patternAt(s); at >= 0 {
		return fault.Field(field, "%s contains %q, but a prefix is matched literally and cannot be a pattern", shown(s), s[at:at+1]).
			WithHint("use %q to match that path and every path below it; encode the literal character as %%%02X", before(s, at), s[at])
	}
	plain := strings.NewReplacer("%2e", ".", "%2E", ".").Replace(s)
	for segment := range strings.SplitSeq(plain, "/") {
		if isDots(segment) {
			return fault.Field(field, "%s contains the segment %q, which proxies resolve before matching", shown(s), segment).
				WithHint("use %q", resolved(plain))
		}
	}
	return nil
}

// EndsOpen reports whether a prefix ends within a path segment: `/img-` is meant for /img-1.png. Names of segments end with a letter or
// a digit.
func EndsOpen(prefix string) bool {
	end := prefix[max(0, len(prefix)-3):]
	if escaped, err := url.PathUnescape(end); err == nil {
		end = escaped
	}
	last := end[len(end)-1]
	return last < utf8.RuneSelf && last != '/' && !unicode.IsLetter(rune(last)) && !unicode.IsDigit(rune(last))
}

// patternAt finds where a text begins to be a pattern instead of a path: a wildcard at its end, a parameter, a regular expression.
func patternAt(s string) int {
	at := strings.IndexAny(s, noPath)
	earlier := func(i int) {
		if i >= 0 && (at < 0 || i < at) {
			at = i
		}
	}
	if last := strings.TrimRight(s, "*"); last != s && strings.HasSuffix(last, "/") {
		earlier(len(last))
	}
	for _, repeated := range []string{".*", ".+", "(?"} {
		earlier(strings.Index(s, repeated))
	}
	if strings.Contains(s, "]+") || strings.Contains(s, "]*") {
		earlier(strings.IndexByte(s, '['))
	}
	return at
}

// before is the prefix that a pattern begins with.
func before(s string, at int) string {
	whole := s[at] == '.' // `/api.*` begins with /api, `/v[12]` with /
	s = s[:at]
	if !whole {
		s = s[:strings.LastIndexByte(s, '/')+1]
	}
	if short := strings.TrimSuffix(s, "/"); short != "" && !strings.HasSuffix(short, "/") {
		return short
	}
	return s // a slash after another one counts
}

// isDots reports whether a segment is `.` or `..`; parameters do not change that.
func isDots(segment string) bool {
	name, _, _ := strings.Cut(segment, ";")
	return name == "." || name == ".."
}

// resolved is a path without dot segments. Slashes that stand twice stay, as they do in proxies.
func resolved(s string) string {
	var kept []string
	for segment := range strings.SplitSeq(s[1:], "/") {
		switch {
		case !isDots(segment):
			kept = append(kept, segment)
		case strings.HasPrefix(segment, ".."):
			kept = kept[:max(0, len(kept)-1)]
		}
	}
	return "/" + strings.Join(kept, "/")
}
