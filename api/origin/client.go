package origin

import (
	"net/http"
	"net/netip"
	"strings"

	"supercluster/internal/base/fault"
)

// CheckClient is Check for the Consul API, which no page of another origin may call.
//
// Its clients reach a server under many names. The check of the Host only has to stop a page whose own
// name was pointed at the server from using the browser's address or certificate as a credential. So
// it accepts any Host if the request has a token or came over TLS from a program other than a browser.
// It also accepts IP addresses and names under consul., which no outside DNS server controls.
func (g *Guard) CheckClient(r *http.Request, hasToken bool) error {
	if r.Header["Origin"] != nil || r.Header["Sec-Fetch-Site"] != nil {
		member, err := g.Check(r)
		if member != "" {
			return fault.New(fault.Denied, "requests from the origin %q are not allowed", member)
		}
		return err
	}
	if hasToken || r.TLS != nil && !strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return nil
	}
	host, _ := split(r.Host)
	if _, err := netip.ParseAddr(host); err == nil || strings.HasSuffix(host, ".consul") {
		return nil
	}
	return g.checkHost(r)
}
