package template

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	value := func(v Variable) string {
		if v.Key == "empty" {
			return ""
		}
		return "<" + v.String() + ">"
	}
	for text, want := range map[string]string{
		"":                                     "",
		"https://${host}${uri}":                "https://<host><uri>",
		"${header.empty|cookie.Id|host}":       "<cookie.Id>",
		"${header.X-A} ${header.host}":         "<header.x-a> <authority>",
		"${query}${query.a.b}":                 "<query><query.a.b>",
		"$ $x $$ $${host} $$${host} 100% } é$": "$ $x $ ${host} $<host> 100% } é$",
	} {
		if got, err := Parse(text); err != nil || got.Expand(value) != want {
			t.Errorf("%q gives %q, %v; want %q", text, got.Expand(value), err, want)
		}
	}
}

func TestCheck(t *testing.T) {
	for text, want := range map[string]string{
		"${host":                                 "without a closing",
		"${}":                                    "unknown variable",
		"${host|}":                               "unknown variable",
		"${remote_addr}":                         "unknown variable",
		"${host.a}":                              "unknown variable",
		"${header}":                              "needs a header name",
		"${header.a')%}":                         "needs a header name",
		"${cookie.}":                             "needs a name",
		"a\r\nb: c":                              "control character",
		"${host|upstream_address}":               "no value before the response",
		strings.Repeat("${uri}", MaxVariables+1): "the limit is 16",
		"${header." + strings.Repeat("a", 129) + "}": "up to 128",
		"${query." + strings.Repeat("a", 65) + "}":   "up to 64",
	} {
		if err := CheckRequest("field", text, 1024); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if err := CheckResponse("field", "${response_header.a|cache_status}", 1024); err != nil {
		t.Error(err)
	}
}

func TestEscape_RoundTrips(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{"$", "{", "}", "|", "host", "${", "é"}
	for range 2000 {
		text := ""
		for range random.IntN(8) {
			text += parts[random.IntN(len(parts))]
		}
		if got, err := Parse(Escape(text)); err != nil || len(got.Variables()) > 0 || got.Expand(nil) != text {
			t.Fatalf("%q gives %v, %v", text, got, err)
		}
	}
}

func TestCheckResponse_BoundsTheCostForProxies(t *testing.T) {
	for text, want := range map[string]string{
		"${header.X-SuperCluster-Scratch-0}":                                                   "reserved for the proxy",
		"${host|response_header.x-supercluster-scratch-0}":                                     "reserved for the proxy",
		strings.Repeat("%", 1441) + strings.Repeat("${query."+strings.Repeat(".", 64)+"}", 16): "leave room for 2880",
	} {
		if err := CheckResponse("f", text, 4096); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v", text, err)
		}
	}
}
