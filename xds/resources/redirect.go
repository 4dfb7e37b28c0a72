package resources

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
)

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

// dropPort enables redirectScript for an entry that redirects to a scheme without naming a host or port.
func dropPort(out *routev3.Route) error {
	to := out.GetRedirect()
	if to.GetSchemeRedirect() == "" || to.GetHostRedirect() != "" || to.GetPortRedirect() != 0 {
		return nil
	}
	return enableScript(out, redirectName, map[string]any{"scheme": to.GetSchemeRedirect()})
}

// redirectToHTTPS makes a listener send every request to the first https listener of the gateway.
func (w gatewayListener) redirectToHTTPS(m *hcmv3.HttpConnectionManager) error {
	to := &routev3.RedirectAction{SchemeRewriteSpecifier: &routev3.RedirectAction_HttpsRedirect{HttpsRedirect: true}}
	for _, l := range w.gateway.GetListeners() {
		if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS {
			if l.GetPort() != 443 {
				to.PortRedirect = l.GetPort()
			}
			break
		}
	}
	entries, err := withoutRoute(&routev3.Route{Match: prefix("/"), Action: &routev3.Route_Redirect{Redirect: to}}, w.observed.Unmatched)
	m.StripPortMode = &hcmv3.HttpConnectionManager_StripAnyHostPort{StripAnyHostPort: true}
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{
		Name: w.name, VirtualHosts: []*routev3.VirtualHost{{Name: "https", Domains: []string{"*"}, Routes: entries}},
		ValidateClusters: wrapperspb.Bool(false), // see noCluster
	}}
	return err
}
