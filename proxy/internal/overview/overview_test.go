package overview

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func get(s *Status, target, accept string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
	r.Header.Set("Accept", accept)
	Handler(func() *Status { return s }).ServeHTTP(w, r)
	return w
}

func large() *Status {
	s := &Status{Ready: true}
	for n := range 10_000 {
		s.Backends = append(s.Backends, Backend{
			Service: fmt.Sprint("s", n/10), Address: fmt.Sprintf("10.0.%d.%d:80", n/256, n%256), Health: "healthy",
		})
	}
	for n := range 1000 {
		s.Routes = append(s.Routes, Route{Name: fmt.Sprint("r", n), Hosts: []string{fmt.Sprintf("h%d.example", n)}})
	}
	s.Backends[9999].Health, s.Backends[9999].Reason = "failing", strings.Repeat("long ", 10_000)
	return s
}

func TestHandler_LargeProxy(t *testing.T) {
	page := get(large(), "/status", "text/html").Body.String()
	if len(page) > 300<<10 || !strings.Contains(page, "9500 more") || !strings.Contains(page, "Backend 10.0.39.15:80 of s999 is failing") {
		t.Errorf("the page has %d bytes: %.5000s", len(page), page)
	}
	if page = get(large(), "/status?q=H999.", "").Body.String(); !strings.Contains(page, "r999") || strings.Contains(page, "r998") {
		t.Errorf("a search returned %.5000s", page)
	}
	var s Status
	if err := json.Unmarshal(get(large(), "/status", "application/json").Body.Bytes(), &s); err != nil {
		t.Fatal(err)
	}
	if len(s.Backends) != 10_000 || len(s.Routes) != 1000 || s.Backends[0].Health != "failing" || len(s.Problems) != 1 {
		t.Errorf("got %d backends, starting with %v, and the problems %q", len(s.Backends), s.Backends[0], s.Problems)
	}
}

func TestHandler_Negotiates(t *testing.T) {
	for accept, want := range map[string]string{
		"": "text/html", "*/*": "text/html", "Application/JSON; charset=utf-8": "application/json", "application/json, */*": "application/json",
		"text/html, application/json;q=0.9": "text/html", "application/json;q=0": "text/html",
		"text/html;q=0.1,application/json": "application/json",
	} {
		h := get(&Status{}, "/status", accept).Header()
		if !strings.HasPrefix(h.Get("Content-Type"), want) || h.Get("Cache-Control") != "no-store" ||
			!strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("Accept %q: got %v", accept, h)
		}
	}
}

func TestStyle_HasTheValuesOfTheUI(t *testing.T) {
	theme := testio.ReadFile(t, "../../../ui/src/styles/theme.css")
	for _, declaration := range regexp.MustCompile(`--[a-z-]+: [^;]+;`).FindAllString(style, -1) {
		if !strings.Contains(string(theme), declaration) {
			t.Errorf("the UI does not have %s", declaration)
		}
	}
}
