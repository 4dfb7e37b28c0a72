package consul

import (
	"strings"
	"testing"
)

// The addresses are literals, which are only parsed.
func TestRecursors_LinkLocal(t *testing.T) {
	for address, want := range map[string]string{
		"fe80::1%eth0": "[fe80::1%eth0]:53", "[fe80::1%eth0]": "[fe80::1%eth0]:53", "[fe80::1%2]:5353": "[fe80::1%2]:5353",
		"169.254.1.1": "169.254.1.1:53", "[::ffff:169.254.1.1]:54": "169.254.1.1:54",
		"fe80::1%": "", "[fe80::1%eth0]:65536": "", "169.254.1.1%eth0": "",
	} {
		var s settings
		s.Recursors = []string{address}
		got, err := s.resolveRecursors(t.Context())
		if strings.Join(got, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q (error %v), want %q", address, got, err, want)
		}
	}
}
