package httpfilters

import routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

const redirectName = "redirect"

// redirectScript removes the port from the host if a redirect changes the scheme. Envoy removes only
// 80 and 443, and would send TLS to any other plain port. Its settings can remove the port for a
// whole listener, but not for a route.
const redirectScript = `function envoy_on_request(handle)
  local headers = handle:headers()
  if (headers:get("x-forwarded-proto") or ""):lower() ~= handle:filterContext():get("scheme") then
    headers:replace(":authority", (headers:get(":authority"):gsub(":%d*$", "")))
  end
end
`

// DropPort enables redirectScript for an entry that redirects to a scheme without naming a host or port.
func DropPort(out *routev3.Route) error {
	to := out.GetRedirect()
	if to.GetSchemeRedirect() == "" || to.GetHostRedirect() != "" || to.GetPortRedirect() != 0 {
		return nil
	}
	return EnableScript(out, redirectName, map[string]any{"scheme": to.GetSchemeRedirect()})
}
