package server

import (
	"crypto/tls"
	"net/http"

	"supercluster/api/ofrep"
	"supercluster/api/origin"
	"supercluster/ui"
)

// RefuseForeign passes on only the requests that were sent to an address of this machine or to
// localhost, and not by a page of another origin.
func RefuseForeign(next http.Handler) http.Handler {
	guard := origin.NewGuard(origin.Config{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := guard.Check(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func newGuard(cfg *Config) *origin.Guard {
	return origin.NewGuard(origin.Config{Hosts: cfg.Hosts, Names: cfg.Names, OFREP: cfg.OFREPOrigins, Members: func() (members []origin.Member) {
		for _, n := range cfg.Region.Nodes() {
			members = append(members, origin.Member{Address: n.HTTPAddress(), Self: n.Self})
		}
		return members
	}})
}

// isPage reports whether the web UI handles a request.
func (h *httpHandler) isPage(r *http.Request) bool { return h.pages != nil && ui.Serves(r.URL.Path) }

func isHealthPath(path string) bool { return path == "/healthz" || path == "/readyz" }

// inspect accepts the pages of other members, and those that may use OFREP. Health checks may use any host name.
func (h *httpHandler) inspect(r *http.Request) inspection {
	in := inspection{url: r.URL, header: r.Header, authorization: r.Header["Authorization"]}
	switch {
	case h.isPage(r):
		in.member, in.foreign = h.s.guard.CheckPage(r)
	case ofrep.Serves(r.URL.Path):
		in.member, in.foreign = h.s.guard.CheckOFREP(r)
	case isHealthPath(r.URL.Path):
		in.member, _ = h.s.guard.Check(r)
	default:
		in.member, in.foreign = h.s.guard.Check(r)
	}
	in.ignoreCertificate = in.member != ""
	return in
}

// withoutCertificate returns a request without its client certificate. A browser presents the
// certificate for any page that asks it to, so it does not authenticate a call from another origin.
func withoutCertificate(r *http.Request) *http.Request {
	if r.TLS == nil {
		return r
	}
	anonymous := *r
	anonymous.TLS = &tls.ConnectionState{Version: r.TLS.Version, HandshakeComplete: true, ServerName: r.TLS.ServerName}
	return &anonymous
}
