package routing

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/http/httpguts"
)

func TestHostName(t *testing.T) {
	for sent, want := range map[string]string{
		"Shop.Example.:80": "shop.example", "a..": "a.", "a:": "a", "[::1]": "[::1]", "[::A]:80": "[::a]",
		"": "", ".": "", ":80": "", "a:x": "", "a:1:2": "", "me@a": "", "%61": "", "[::1": "",
	} {
		got := ""
		if authority := NormalizeAuthority(sent); ValidAuthority(authority) {
			got = HostName(authority)
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", sent, got, want)
		}
	}
}

func TestValidAuthority_AcceptsTheBytesOfNetHTTP(t *testing.T) {
	for c := range 256 {
		host := string([]byte{'[', byte(c), ']'})
		if want := httpguts.ValidHostHeader(host) && c != '%'; ValidAuthority(host) != want {
			t.Errorf("%q: want %t", host, want)
		}
	}
}

func TestNextWildcard(t *testing.T) {
	for name, want := range map[string][]string{
		"a.b.c": {".b.c", ".c"}, "a": nil, ".a": nil, "a..b": {"..b", ".b"}, "a." + strings.Repeat("b", maxName) + ".c": {".c"},
	} {
		var got []string
		for suffix := NextWildcard(name); suffix != ""; suffix = NextWildcard(suffix) {
			got = append(got, suffix)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
