package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
)

const forwardedProto = "x-forwarded-proto"

// httpListeners returns the listener with a name, if it serves HTTP. Without a name, it returns those that serve routes,
// or else those that redirect to HTTPS.
func httpListeners(g *pb.Gateway, name string) []*pb.GatewayListener {
	var serving, redirecting []*pb.GatewayListener
	for _, l := range g.GetListeners() {
		switch {
		case name != "" && l.GetName() != name, !policy.ServesHTTP(l):
		case l.GetRedirectHttps():
			redirecting = append(redirecting, l)
		default:
			serving = append(serving, l)
		}
	}
	if len(serving) == 0 {
		return redirecting
	}
	return serving
}

func isHTTPS(l *pb.GatewayListener) bool {
	return l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
}

// httpsPort returns the port in the location of redirect_https, with its colon.
func httpsPort(g *pb.Gateway) string {
	if at := slices.IndexFunc(g.GetListeners(), isHTTPS); at >= 0 {
		if port := g.GetListeners()[at].GetPort(); port != 0 && port != 443 {
			return fmt.Sprint(":", port)
		}
	}
	return ""
}

// settings is the part of a listener that affects how routes see a request.
type settings struct {
	slashes                         routing.Slashes
	gateway, https, dropUnderscores bool
	// trusting is set if a proxy in front may state the scheme.
	trusting bool
}

func settingsOf(l *pb.GatewayListener) settings {
	return settings{
		slashes: routing.Slashes{Normalize: l.GetNormalizeSlashes(), Keep: l.GetKeepSlashes()},
		gateway: l != nil, https: isHTTPS(l), dropUnderscores: l.GetDropUnderscoreHeaders(),
		trusting: l == nil || l.GetTrustedHops() > 0 || ir.ClientHeaderOf(l) != "",
	}
}

// apply returns the request that the listener passes to the routes. A stated scheme also counts if the request names no
// listener, since it may be meant for any of them.
func (s settings) apply(q ir.Request) ir.Request {
	headers := map[string]string{forwardedProto: "http"}
	if s.https {
		headers[forwardedProto] = "https"
	}
	identity := httpfilters.HeaderSpellings(policy.IdentityHeaders())
	for _, sent := range slices.Sorted(maps.Keys(q.Headers)) {
		switch name, value := strings.ToLower(sent), q.Headers[sent]; {
		case s.dropUnderscores && strings.Contains(name, "_"), s.gateway && slices.Contains(identity, name):
		case name != forwardedProto:
			headers[name] = value
		case value != "" && (s.trusting || q.Listener == ""):
			headers[name] = strings.ReplaceAll(value, "\n", ",")
		}
	}
	q.Headers, q.NormalizeSlashes, q.KeepSlashes = headers, s.slashes.Normalize, s.slashes.Keep
	return q
}
