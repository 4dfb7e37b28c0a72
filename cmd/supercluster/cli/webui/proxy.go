package webui

import (
	"crypto/subtle"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"path"
	"strings"

	"supercluster/api/origin"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/ui"
)

// maxBody is the limit of the server for the body of a request.
const maxBody = 4 << 20

// forwardedHeaders are the request headers that the API uses. The others, such as the cookies of
// other programs on loopback, stay on this machine.
var forwardedHeaders = []string{"Accept", "Accept-Encoding", "Content-Type", "If-Match", "If-None-Match", "Traceparent", "User-Agent", "X-Request-Id"}

// proxy is the handler of the loopback listener.
type proxy struct {
	authorization []byte
	guard         *origin.Guard
	pages, api    http.Handler
}

func newProxy(secret string, pages http.Handler, servers http.RoundTripper) *proxy {
	api := &httputil.ReverseProxy{
		Transport: servers,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.Header = http.Header{}
			for _, name := range forwardedHeaders {
				if values := r.In.Header[name]; values != nil {
					r.Out.Header[name] = values
				}
			}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) { writeError(w, err) },
		ErrorLog:     log.New(io.Discard, "", 0), // the page reports a broken stream
	}
	return &proxy{authorization: []byte("Bearer " + secret), guard: origin.NewGuard(origin.Config{}), pages: pages, api: api}
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	check, isPage := p.guard.Check, ui.Serves(r.URL.Path)
	if isPage {
		check = p.guard.CheckPage
	}
	switch _, err := check(r); {
	case err != nil:
		writeError(w, err)
	case isPage:
		p.pages.ServeHTTP(w, r)
	case subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), p.authorization) != 1:
		w.Header().Set("WWW-Authenticate", `Bearer realm="supercluster ui"`)
		writeError(w, fault.New(fault.Unauthenticated, "the request does not have the secret of `supercluster ui`").
			WithHint("open the URL that the command printed"))
	case !strings.HasPrefix(path.Clean(r.URL.Path), "/api/"):
		writeError(w, status.UnknownPath(r.URL.Path).WithHint("only the paths under /api/ are forwarded"))
	case strings.HasPrefix(path.Clean(r.URL.Path), "/api/v1/logout"):
		writeJSON(w, http.StatusOK, struct{}{})
	default:
		r.Body = http.MaxBytesReader(w, r.Body, maxBody)
		p.api.ServeHTTP(w, r)
	}
}

// writeError responds with an error in the form of the API.
func writeError(w http.ResponseWriter, err error) {
	writeJSON(w, status.HTTP(fault.KindOf(err)), status.NewBody(err, ""))
}

func writeJSON(w http.ResponseWriter, code int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // fails only if the browser has disconnected
}
