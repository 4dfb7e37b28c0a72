package resources

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
)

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
