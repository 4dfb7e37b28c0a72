package routing

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

var allSlashes = []Slashes{{}, {Normalize: true}, {Normalize: true, Keep: true}}

func TestNormalizeTarget(t *testing.T) {
	// For each of allSlashes: the routed target, followed by the forwarded one if that differs. Empty if it is rejected.
	for target, want := range map[string][3]string{
		"/a/b?c=/../%00": {"/a/b?c=/../%00", "/a/b?c=/../%00", "/a/b?c=/../%00"},
		"//admin":        {"//admin", "/admin", "/admin //admin"},
		"/admin%2Fx?//":  {"/admin%2Fx?//", "/admin/x?//", "/admin/x?// /admin%2Fx?//"},
		"/a%5Cb":         {"/a%5Cb", "/a/b", "/a%5Cb"},
		`/a\b`:           {"/a/b", "/a/b", "/a/b"},
		"/a/..%2Fb":      {"/a/..%2Fb", "/b", "/b"},
		"/a/%2e%2E;x/b":  {"/b", "/b", "/b"},
		"/../a/b/..":     {"/a/", "/a/", "/a/"},
		"/%61%c3é":       {"/a%c3%C3%A9", "/a%c3%C3%A9", "/a%c3%C3%A9"},
		"/a%252F":        {"/a%252F", "/a%252F", "/a%252F"},
		"/100%":          {"/100%", "/100%", ""},
		"/a%00":          {},
		"/%%32e":         {},
	} {
		for n, s := range allSlashes {
			got, forwarded, ok := NormalizeTarget(target, s)
			if forwarded != got {
				got += " " + forwarded
			}
			if got != want[n] || ok != (got != "") {
				t.Errorf("%s with %+v: got %q, %t, want %q", target, s, got, ok, want[n])
			}
		}
	}
}

func TestValidTarget(t *testing.T) {
	for _, target := range []string{"", "*", "a", "/a b", "/a#b", "/a?\t", "/\x7f"} {
		if ValidTarget(target) {
			t.Errorf("%q is valid", target)
		}
	}
	if !ValidTarget("/a?b") || !ValidTarget("/é?é") {
		t.Error("a valid target is rejected")
	}
}

func TestNormalizeTarget_Properties(t *testing.T) {
	parts := strings.Fields(`/ / / / . .. a b 2 e F ; ;x \ % %2e %2E %2F %2f %5C %25 %32 %61 %00 é | ~`)
	dots, slashes := regexp.MustCompile(`(?i)/(\.|%2e){1,2}(/|$)|\\|%00`), regexp.MustCompile(`(?i)//|%2f`)
	const query = "?q=//../%2F%"
	rnd := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		sent, s := "/", allSlashes[rnd.IntN(len(allSlashes))]
		for range rnd.IntN(9) {
			sent += parts[rnd.IntN(len(parts))]
		}
		routed, forwarded, ok := NormalizeTarget(sent+query, s)
		if !ok {
			continue
		}
		require := func(holds bool, property string) {
			if !holds {
				t.Fatalf("%s with %+v is routed as %s and forwarded as %s, but %s", sent, s, routed, forwarded, property)
			}
		}
		for _, target := range []string{routed, forwarded} {
			path, kept := strings.CutSuffix(target, query)
			require(kept, "the query must not change")
			require(ValidTarget(target) && !strings.Contains(target, "é"), "both must be valid and escaped")
			require(!dots.MatchString(path), "no dot segment, backslash or %00 may remain")
		}
		require(!s.Normalize || !slashes.MatchString(strings.TrimSuffix(routed, query)), "routes must see single slashes")
		require(s.Keep || routed == forwarded, "they may differ only with Keep")
		again, _, _ := NormalizeTarget(forwarded, s)
		require(again == routed, "a second proxy must route the same path")
	}
}
