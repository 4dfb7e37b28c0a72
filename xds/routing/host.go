package routing

import "strings"

// maxName is the length of the longest host name.
const maxName = 253

var hostBytes = alphanumericAnd("-._~!$&'()*+,;=:[]")

// SplitPort splits a Host header. The port includes its colon.
func SplitPort(authority string) (name, port string) {
	if at := strings.LastIndexByte(authority, ':'); at >= 0 && at > strings.LastIndexByte(authority, ']') {
		return authority[:at], authority[at:]
	}
	return authority, ""
}

// NormalizeAuthority removes the final dot from the name in a Host header.
func NormalizeAuthority(authority string) string {
	if name, port := SplitPort(authority); strings.HasSuffix(name, ".") {
		return name[:len(name)-1] + port
	}
	return authority
}

// ValidAuthority reports whether a Host header is well formed. It rejects escapes and a port that is not a number, with
// which a backend could see another host.
func ValidAuthority(authority string) bool {
	name, port := SplitPort(authority)
	for n := range len(name) {
		if !hostBytes[name[n]] {
			return false
		}
	}
	return name != "" && (name[0] == '[' && name[len(name)-1] == ']' || !strings.Contains(name, ":")) &&
		len(strings.TrimRight(port, "0123456789")) <= 1
}

// HostName returns the name in a normalized Host header, in lower case.
func HostName(authority string) string {
	name, _ := SplitPort(authority)
	return strings.ToLower(name)
}

// NextWildcard returns what follows the `*` in the most specific wildcard that covers a name, such as ".example" for
// "shop.example". Given its own result, it returns the next wider one. The last is "", which stands for `*`.
func NextWildcard(name string) string {
	for at := max(1, len(name)-maxName); at < len(name); at++ {
		if name[at] == '.' {
			return name[at:]
		}
	}
	return ""
}
