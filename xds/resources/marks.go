package resources

import (
	"fmt"
	"strings"
)

// Marks are what a server has to know about a resource that a proxy has. They are a suffix of its
// version in the delta protocol, so a proxy that reconnects reports them to any server.
type Marks struct {
	// Security is a hash of the protection that a virtual host or listener enforces; 0 if it has none.
	Security uint64
	// Holds is a hash of the socket of a gateway's listener, or of the name of the secret in a slot.
	Holds uint64
}

// Text formats a version with its marks.
func (m Marks) Text(version uint64) string {
	if m == (Marks{}) {
		return VersionText(version)
	}
	return fmt.Sprintf("%016x-%016x-%016x", version, m.Security, m.Holds)
}

// ParseMarks parses a result of Marks.Text. What it cannot read is 0.
func ParseMarks(text string) (version uint64, m Marks) {
	fields := []*uint64{&version, &m.Security, &m.Holds}
	for n, part := range strings.SplitN(text, "-", len(fields)) {
		if v, ok := ParseVersion(part); ok {
			*fields[n] = v
		}
	}
	return version, m
}

// marked returns the resource with marks in its version.
func (r *Resource) marked(t Type, m Marks) *Resource {
	if m == (Marks{}) {
		return r
	}
	return wrapMarked(t, r.Name, r.Version, m, r.Message)
}

// digest returns a hash of some parts; 0 if there are none.
func digest(parts []string) uint64 {
	if len(parts) == 0 {
		return 0
	}
	var all []byte
	for _, p := range parts {
		all = appendString(all, 1, p)
	}
	return versionOf(all) | 1
}
