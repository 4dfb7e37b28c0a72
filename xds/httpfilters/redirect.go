package httpfilters

import routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

const redirectName = "redirect"

// DropPort makes editScript remove the port from the host, for an entry that redirects to a scheme without naming a
// host or port. Envoy removes only 80 and 443, and would send TLS to any other plain port. Its settings can remove
// the port for a whole listener, but not for a route.
func DropPort(out *routev3.Route) error {
	to := out.GetRedirect()
	if to.GetSchemeRedirect() == "" || to.GetHostRedirect() != "" || to.GetPortRedirect() != 0 {
		return nil
	}
	return EnableScript(out, redirectName, map[string]any{"scheme": to.GetSchemeRedirect()})
}
