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

func (s *Server) newGuard() *origin.Guard {
	return origin.NewGuard(origin.Config{Hosts: s.cfg.Hosts, Names: s.cfg.Names, OFREP: s.cfg.OFREPOrigins, Members: func() (members []origin.Member) {
		for _, n := range s.cfg.Region.Nodes() {
			members = append(members, origin.Member{Address: n.HTTPAddress(), Self: n.Self})
		}
		return members
	}})
}

// isPage reports whether the web UI handles a request.
func (h *httpHandler) isPage(r *http.Request) bool { return h.pages != nil && ui.Serves(r.URL.Path) }

// checkOrigin rejects a request for a foreign host or from a foreign page. For a page of another
// member, or one that may use OFREP, it returns the origin.
func (h *httpHandler) checkOrigin(r *http.Request) (member string, err error) {
	if h.isPage(r) {
		return h.guard.CheckPage(r)
	}
	if ofrep.Serves(r.URL.Path) {
		return h.guard.CheckOFREP(r)
	}
	return h.guard.Check(r)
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
