package ui

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

const index = `<!doctype html><script type="module" crossorigin src="/ui/assets/index-AbC123.js"></script>`

func get(h http.Handler, method, target string, header ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func write(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	testio.WriteFile(t, path, content)
}

func TestHandler_Paths(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "dist")
	write(t, parent, "outside", "private")
	write(t, dir, ".env", "private")
	write(t, dir, "index.html", index)
	write(t, dir, "assets/index-AbC123.js", "script")
	write(t, dir, "icon.svg", "<svg/>")
	if err := os.Symlink("../../outside", filepath.Join(dir, "assets/link.js")); err != nil {
		t.Fatal(err)
	}
	h := New(Config{Dir: dir, Region: "dc1", Node: "n1", Servers: func(*http.Request) []string { return []string{"https://n2:8500"} }})
	const immutable = "public, max-age=31536000, immutable"
	for _, tt := range []struct {
		target            string
		status            int
		cache, kind, body string
	}{
		{"/", 302, "no-cache", "text/html", `"/ui/"`},
		{"/ui?tenant=shop", 302, "no-cache", "text/html", `"/ui/?tenant=shop"`},
		{"/ui/", 200, "no-cache", "text/html", index},
		{"/ui/index.html", 200, "no-cache", "text/html", index},
		{"/ui/config/app/settings.js", 200, "no-cache", "text/html", index},
		{"/ui/../outside", 200, "no-cache", "text/html", index},
		{"/ui/.env", 200, "no-cache", "text/html", index},
		{"/ui/icon.svg", 200, "no-cache", "image/svg+xml", "<svg/>"},
		{"/ui/assets/index-AbC123.js", 200, immutable, "text/javascript", "script"},
		{"/ui/assets/index-old.js", 404, "no-store", "text/plain", "reload"},
		{"/ui/assets/", 404, "no-store", "text/plain", "reload"},
		{"/ui/assets/link.js", 404, "no-store", "text/plain", "reload"},
		{"/ui/config.json", 200, "no-store", "application/json", `"build":"index-AbC123.js","region":"dc1","node":"n1","servers":["https://n2:8500"]`},
	} {
		w := get(h, "GET", tt.target)
		header := w.Header()
		if w.Code != tt.status || header.Get("Cache-Control") != tt.cache || !strings.HasPrefix(header.Get("Content-Type"), tt.kind) || !strings.Contains(w.Body.String(), tt.body) {
			t.Errorf("%s: %d %v %s", tt.target, w.Code, header, w.Body)
		}
		csp := header.Get("Content-Security-Policy")
		if !strings.HasPrefix(csp, "default-src 'none';") || tt.body == index && !strings.HasSuffix(csp, "; connect-src 'self' https://n2:8500") {
			t.Errorf("%s has the policy %q", tt.target, csp)
		}
	}
	if w := get(h, "POST", "/ui/"); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("POST: %d", w.Code)
	}
}

func TestHandler_RevalidatesAndCompresses(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "index.html", index)
	h := New(Config{Dir: dir})
	tag := get(h, "GET", "/ui/").Header().Get("ETag")
	if w := get(h, "GET", "/ui/", "If-None-Match", tag); w.Code != http.StatusNotModified {
		t.Errorf("an unchanged page: %d", w.Code)
	}
	next := strings.Repeat(index, 20)
	write(t, dir, "index.html", next)
	w := get(h, "GET", "/ui/", "If-None-Match", tag, "Accept-Encoding", "gzip")
	unzipped, err := gzip.NewReader(w.Body)
	if err != nil {
		t.Fatalf("a changed page: %d, %v", w.Code, err)
	}
	if got, _ := io.ReadAll(unzipped); string(got) != next || w.Header().Get("Content-Encoding") != "gzip" || w.Header().Get("Vary") != "Accept-Encoding" {
		t.Errorf("%v %s", w.Header(), got)
	}
}

func TestHandler_ServesTheEmbeddedFiles(t *testing.T) {
	want := testio.ReadFile(t, "dist/index.html")
	h := New(Config{})
	if w := get(h, "GET", "/ui/services"); w.Body.String() != string(want) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if w := get(h, "GET", "/ui/config.json"); !strings.Contains(w.Body.String(), `"servers":[]`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestHandler_FirstPageStaysSmall(t *testing.T) {
	h := New(Config{})
	page := get(h, "GET", "/ui/").Body.String()
	files := regexp.MustCompile(`/ui/assets/[^"]+`).FindAllString(page, -1)
	size := len(page)
	for _, file := range files {
		size += get(h, "GET", file, "Accept-Encoding", "gzip").Body.Len()
	}
	if len(files) == 0 || size >= 150_000 {
		t.Errorf("the first page loads %v with %d bytes gzipped, want less than 150 kB", files, size)
	}
}
