package origin

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// request parses "METHOD URL|Name: value|...". It does not connect to anything.
func request(text string) *http.Request {
	parts := strings.Split(text, "|")
	method, target, _ := strings.Cut(parts[0], " ")
	r := httptest.NewRequest(method, target, nil)
	if r.URL.Scheme == "https" {
		r.TLS = &tls.ConnectionState{}
	}
	for _, line := range parts[1:] {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}
	return r
}

func guardOf(addresses ...string) *Guard {
	return NewGuard(Config{Hosts: []string{"sc.example", "lb.example:8080"}, Names: []string{"n1.example"}, Members: func() (all []Member) {
		for i, address := range addresses {
			all = append(all, Member{Address: address, Self: i == 0})
		}
		return all
	}})
}

func verdict(member string, err error) string {
	switch {
	case err != nil:
		return "foreign"
	case member != "":
		return "member"
	}
	return "own"
}

func TestCheck(t *testing.T) {
	const (
		local, secure        = "POST http://127.0.0.1:8500/|", "POST https://n1.example:8500/|"
		sameOrigin, sameSite = "|Sec-Fetch-Site: same-origin", "|Sec-Fetch-Site: same-site"
	)
	loopback := guardOf("127.0.0.1:8500", "127.0.0.1:8510", "127.0.0.2:8520", "")
	remote := guardOf("n1.example:8500", "n2.example:8500")
	for text, want := range map[string]string{
		local + "Accept: */*":                                                                "own",
		local + "Origin: http://127.0.0.1:8500":                                              "own",
		local + "Origin: http://127.0.0.1:3000":                                              "foreign",
		local + "Origin: http://localhost:3000|Content-Type: application/json":               "foreign",
		local + "Origin: http://localhost":                                                   "foreign",
		local + "Origin: http://n1.example":                                                  "foreign",
		local + "Origin: null":                                                               "foreign",
		local + "Origin: ":                                                                   "foreign",
		local + "Origin: http://127.0.0.1:8500|Origin: http://other.example":                 "foreign",
		"POST http://rebound.example:8500/|Origin: http://rebound.example:8500" + sameOrigin: "foreign",
		secure + "Origin: http://n1.example:8500":                                            "foreign",

		// Reverse proxies that replace the Host.
		local + "Origin: https://sc.example":                                    "own",
		local + "Origin: https://sc.example:8443" + sameOrigin:                  "own",
		local + "Origin: http://localhost:8080" + sameOrigin:                    "own",
		local + "Origin: http://lb.example:8080":                                "own",
		local + "Origin: http://sc.example:8080|Content-Type: application/json": "own",
		local + "Origin: http://sc.example:8080|Content-Type: text/plain":       "foreign",
		local + "Origin: https://sc.example" + sameSite:                         "foreign",
		local + "Origin: https://rebound.example" + sameOrigin:                  "foreign",

		local + "Origin: http://127.0.0.1:8510" + sameSite: "member",
		local + "Origin: http://localhost:8510":            "member",
		local + "Origin: http://sc.example:8510":           "member",
		local + "Origin: http://127.0.0.2:8520":            "member",
		local + "Origin: http://localhost:8520":            "foreign",
		local + "Origin: http://127.0.0.2:8510":            "foreign",
		local + "Origin: http://[::1]:8510":                "foreign",
		local + "Origin: https://127.0.0.1:8510":           "foreign",
		local + "Origin: http://127.0.0.1:8510/path":       "foreign",
		secure + "Origin: https://n2.example:8500":         "member",
		secure + "Origin: https://localhost:8500":          "member",
		secure + "Origin: https://n2.example":              "foreign",
		secure + "Origin: https://n3.example:8500":         "foreign",

		local + "Sec-Fetch-Mode: no-cors|Sec-Fetch-Dest: script" + sameSite:    "foreign",
		local + "Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: iframe" + sameSite:   "foreign",
		local + "Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: document" + sameSite: "own",
	} {
		g := loopback
		if strings.HasPrefix(text, secure) {
			g = remote
		}
		if got := verdict(g.Check(request(text))); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestCheckPage_AllowsOnlyLinks(t *testing.T) {
	const from = "/ui/|Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: "
	for text, want := range map[string]string{
		"GET http://localhost" + from + "navigate|Sec-Fetch-Dest: document":       "own",
		"POST http://localhost" + from + "navigate|Sec-Fetch-Dest: document":      "foreign",
		"GET http://localhost" + from + "navigate|Sec-Fetch-Dest: iframe":         "foreign",
		"GET http://localhost" + from + "no-cors|Sec-Fetch-Dest: script":          "foreign",
		"GET http://rebound.example" + from + "navigate|Sec-Fetch-Dest: document": "foreign",
	} {
		if got := verdict(guardOf().CheckPage(request(text))); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestOthers(t *testing.T) {
	loopback := guardOf("127.0.0.1:8500", "127.0.0.1:8510", "[::1]:8520", "", "0.0.0.0:8530", "a;b:1")
	remote := guardOf("n1.example:8500", "N2.example:443")
	for _, tt := range []struct {
		guard         *Guard
		request, want string
	}{
		{loopback, "GET http://localhost:8500/", "http://127.0.0.1:8510"},
		{loopback, "GET http://localhost:18500/", ""},
		{loopback, "GET http://sc.example:8500/", ""},
		{loopback, "GET http://127.0.0.1:8500/|X-Forwarded-For: 192.0.2.1", ""},
		{remote, "GET https://sc.example:8500/", "https://n2.example"},
		{remote, "GET https://lb.example:8080/", ""},
	} {
		if got := strings.Join(tt.guard.Others(request(tt.request)), " "); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.request, got, tt.want)
		}
	}
}

func TestCheck_NoVariationOfAMembersOriginPasses(t *testing.T) {
	const allowed = "https://n2.example:8500"
	g := guardOf("n1.example:8500", "n2.example:8500")
	rapid.Check(t, func(t *rapid.T) {
		i := rapid.IntRange(0, len(allowed)).Draw(t, "position")
		text := allowed[:i] + rapid.StringMatching(`[a-z1-9@%\\\[\]:, -]{1,4}`).Draw(t, "inserted") + allowed[i:]
		if got := verdict(g.Check(request("GET https://n1.example:8500/|Origin: " + text))); got != "foreign" {
			t.Fatalf("%q: %s", text, got)
		}
	})
}
