package ui

import (
	"bytes"
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"supercluster/api/compress"
)

// Prefix is the path under which the UI is served.
const Prefix = "/ui/"

const (
	indexFile    = "index.html"
	settingsFile = "config.json"
	assetsDir    = "assets/"
)

// Config configures a Handler.
type Config struct {
	// Dir is a directory to serve instead of the embedded files. It is read on each request.
	Dir          string
	Region, Node string
	// Servers returns the origins to which the page of a request may fail over. It may be nil.
	Servers func(*http.Request) []string
	// Proxied tells the page that `supercluster ui` serves it and supplies the credentials.
	Proxied bool
	// Regions has the addresses of the UIs of other regions, as NAME=ORIGIN. Pages only link to them.
	Regions []string
}

// Handler serves the paths for which Serves returns true.
type Handler struct {
	cfg  Config
	open func(name string) (*file, error)
}

// New returns a Handler.
func New(cfg Config) *Handler {
	if cfg.Dir == "" {
		return &Handler{cfg: cfg, open: openEmbedded}
	}
	return &Handler{cfg: cfg, open: directory(cfg.Dir).open}
}

// Serves reports whether a path belongs to the UI.
func Serves(path string) bool {
	return path == "/" || path == "/ui" || strings.HasPrefix(path, Prefix)
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var servers []string
	name, inside := strings.CutPrefix(r.URL.Path, Prefix)
	isAsset := strings.HasPrefix(name, assetsDir)
	if h.cfg.Servers != nil && !isAsset {
		servers = h.cfg.Servers(r)
	}
	setSecurityHeaders(w.Header(), servers)
	w.Header().Set("Cache-Control", "no-cache")
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "the web UI accepts only GET and HEAD; the API is served under /api/v1", http.StatusMethodNotAllowed)
	case !inside:
		redirect(w, r)
	case name == settingsFile:
		h.serveSettings(w, servers)
	default:
		h.serveFile(w, r, name, isAsset)
	}
}

// redirect is temporary, because browsers remember a permanent redirect for whatever uses the port
// next.
func redirect(w http.ResponseWriter, r *http.Request) {
	target := Prefix
	if r.URL.RawQuery != "" {
		target += "?" + r.URL.RawQuery
	}
	http.Redirect(w, r, target, http.StatusFound)
}

// serveFile serves a file, or index.html for the path of a view.
func (h *Handler) serveFile(w http.ResponseWriter, r *http.Request, name string, isAsset bool) {
	f, err := h.open(name)
	if err != nil && !isAsset {
		f, err = h.open(indexFile)
	}
	header := w.Header()
	if err != nil {
		header.Set("Cache-Control", "no-store")
		http.Error(w, "this version of the web UI has no such file; reload the page", http.StatusNotFound)
		return
	}
	if isAsset {
		header.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	header.Set("Content-Type", f.contentType)
	header.Set("ETag", f.etag)
	header.Add("Vary", "Accept-Encoding")
	content := f.content
	if compress.Accepted(r) && len(f.gzipped()) < len(content) {
		content = f.gzipped()
		header.Set("Content-Encoding", "gzip")
		header.Set("Content-Length", strconv.Itoa(len(content)))
	}
	r = r.Clone(r.Context())
	r.Header.Del("Range") // the files are small, and both encodings have the same ETag
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// settings is the content of config.json.
type settings struct {
	// Build is the name of the entry script, which has a hash of the whole UI.
	Build   string   `json:"build"`
	Region  string   `json:"region"`
	Node    string   `json:"node"`
	Servers []string `json:"servers"`
	Proxied bool     `json:"proxied"`
	Regions []string `json:"regions,omitempty"`
}

var entryScript = regexp.MustCompile(`<script[^>]* type="module"[^>]* src="[^"]*/([^"/]+)"`)

func (h *Handler) serveSettings(w http.ResponseWriter, servers []string) {
	s := settings{Region: h.cfg.Region, Node: h.cfg.Node, Servers: append([]string{}, servers...), Proxied: h.cfg.Proxied, Regions: h.cfg.Regions}
	if index, err := h.open(indexFile); err == nil {
		if match := entryScript.FindSubmatch(index.content); match != nil {
			s.Build = string(match[1])
		}
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(s) // fails only if the client has disconnected
}
