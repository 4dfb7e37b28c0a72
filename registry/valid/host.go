package valid

import (
	"net/netip"
	"strings"
	"unicode"

	"golang.org/x/net/idna"

	"supercluster/internal/base/fault"
)

// Port checks that n is between 1 and 65535.
func Port(field string, n uint32) error {
	switch {
	case n == 0:
		return fault.Field(field, "0 is not a valid port").WithHint("use 1 to 65535")
	case n > 65535:
		return fault.Field(field, "%d exceeds the maximum of 65535", n)
	}
	return nil
}

// Address parses the address of an instance, which must be a unicast IP address without a zone.
func Address(field, s string) (netip.Addr, error) {
	if s == "" {
		return netip.Addr{}, fault.Field(field, "is empty").WithHint("specify the IP address of the instance")
	}
	if err := Line(field, s, MaxHost); err != nil {
		return netip.Addr{}, err
	}
	addr, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Addr{}, notAnAddress(field, s)
	}
	addr = addr.Unmap()
	switch {
	case addr.Zone() != "":
		return netip.Addr{}, fault.Field(field, "%s has an IPv6 zone, which is only meaningful on one host", Quote(s))
	case addr.IsUnspecified():
		return netip.Addr{}, fault.Field(field, "%s is not an address that clients can connect to", s).
			WithHint("specify the address of the instance, not its bind address")
	case addr.IsMulticast(), addr == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return netip.Addr{}, fault.Field(field, "%s is not a unicast address", s)
	}
	return addr, nil
}

// AddressOrHost checks a unicast IP address or a host name, and returns its canonical form. That of a
// host name is lowercase and has no trailing dot.
func AddressOrHost(field, s string) (string, error) {
	if s == "" {
		return "", fault.Field(field, "is empty").WithHint("specify an IP address or a host name")
	}
	if _, err := netip.ParseAddr(s); err == nil {
		addr, err := Address(field, s)
		return addr.String(), err
	}
	if host := CanonicalHost(s); IsResolvable(host) {
		return host, nil
	}
	if err := Line(field, s, MaxHost); err != nil {
		return "", err
	}
	if host, _, ok := strings.Cut(s, ":"); strings.HasPrefix(s, "[") && strings.Contains(s, "]:") || ok && strings.Count(s, ":") == 1 && !strings.Contains(s, "/") && host != "" {
		return "", fault.Field(field, "%s includes a port", Quote(s)).WithHint("specify the port in the port field")
	}
	return "", fault.Field(field, "%s is not a valid IP address or host name", Quote(s))
}

// IsResolvable reports whether s is a lowercase host name that no resolver reads as an IP address, as
// some do with `127.1` and `0x7f000001`.
func IsResolvable(s string) bool {
	last := s[strings.LastIndexByte(s, '.')+1:]
	digits, hexadecimal := strings.CutPrefix(last, "0x")
	numeric := strings.Trim(last, "0123456789") == "" || hexadecimal && strings.Trim(digits, "0123456789abcdef") == ""
	return !numeric && IsHostName(s)
}

// notAnAddress returns the error for a value that is not an IP address, with a hint for the common
// mistakes.
func notAnAddress(field, s string) error {
	if _, err := netip.ParseAddrPort(s); err == nil {
		return fault.Field(field, "%s includes a port", Quote(s)).WithHint("specify the port in the port field")
	}
	if IsHostName(strings.ToLower(strings.TrimSuffix(s, "."))) {
		return fault.Field(field, "%s is a host name", Quote(s)).
			WithHint("specify an IP address; the registry does not resolve host names")
	}
	return fault.Field(field, "%s is not a valid IP address", Quote(s))
}

// IsHostName reports whether s is a lowercase host name. Like browsers, it accepts underscores.
func IsHostName(s string) bool {
	if s == "" || len(s) > MaxHost {
		return false
	}
	for part := range strings.SplitSeq(s, ".") {
		if !IsLabel(strings.ReplaceAll(part, "_", "x")) {
			return false
		}
	}
	return true
}

// CanonicalHost returns a host as a browser sends it: in lowercase, without a trailing dot, with
// non-ASCII names in punycode and IPv6 addresses in brackets. It does not validate the host; pass
// the result to Host.
func CanonicalHost(s string) string {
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

// Host checks a canonical host that requests are matched against: an exact name or address, `*` for
// all hosts, or `*.` followed by a name.
func Host(field, s string) error {
	if s == "" {
		return fault.Field(field, "is empty").WithHint("specify a host, or `*` for all hosts")
	}
	if err := Line(field, s, MaxHost); err != nil {
		return err
	}
	if s == "*" || IsHostName(strings.TrimPrefix(s, "*.")) || IsBracketedIPv6(s) {
		return nil
	}
	err := fault.Field(field, "%s is not a valid host name", Quote(s))
	if strings.ContainsFunc(s, isQuote) {
		return err.WithHint("remove the quotation marks; YAML treats typographic quotes as part of the value")
	}
	if _, _, ok := strings.Cut(s, "://"); ok {
		return err.WithHint("remove the scheme and path; specify the path of a route in prefix")
	}
	if at := strings.LastIndexByte(s, ':'); at > 0 && (IsHostName(strings.TrimPrefix(s[:at], "*.")) || IsBracketedIPv6(s[:at])) {
		return err.WithHint("remove the port; a route applies to every port of the proxy")
	}
	return err.WithHint("use a host name, `*` for all hosts, or a wildcard such as `*.example.org`")
}

// IsBracketedIPv6 reports whether s is a canonical IP address in brackets, the form that
// CanonicalHost gives to IPv6 addresses.
func IsBracketedIPv6(s string) bool {
	addr, err := netip.ParseAddr(strings.Trim(s, "[]"))
	return err == nil && s == "["+addr.String()+"]"
}

// IsHostHeader reports whether s is safe to send as the value of a Host header.
func IsHostHeader(s string) bool {
	if len(s) > MaxHost {
		return false
	}
	for i := range len(s) {
		if c := s[i]; !isIDByte(c) && c != '[' && c != ']' || c == '@' {
			return false
		}
	}
	return true
}
