package resources

import (
	"fmt"
	"net/netip"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	regexes "supercluster/registry/policy/pattern"
	"supercluster/xds/cidr"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// Routes compare clientHeader with their `clients`. Envoy does not set that header behind trusted networks, and
// finds the client too late for the listener to do so. While the route is selected, the header therefore
// holds a tag for the trusted networks and the whole list of addresses, in which the route's pattern finds the
// last one that is not trusted.

// peerAddress is the address of the connection before Envoy has read the headers, and that of the client afterwards.
const peerAddress = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"

func trustTag(trusted []netip.Prefix) string {
	return "via-" + VersionText(digest([]string{fmt.Sprint(trusted)})) + "="
}

// clientPattern returns the pattern for the values of clientHeader that stand for a client in some networks.
func clientPattern(r ir.Route, clients []string) string {
	all := []string{regexes.Networks(clients)}
	for _, trusted := range r.Trusted {
		proxies := `(?:\s*,\s*` + addressIn(trusted) + ")*"
		inside, others := ir.Forwarding{Restricted: true, Clients: cidr.Networks(clients)}.Split(trusted)
		if others.Denied = trusted; len(others.Exact().Clients) > 0 {
			all = append(all, trustTag(trusted)+`(?:\C*,)?\s*`+addressIn(others.Exact().Clients)+proxies) // a client's own entries need not be UTF-8
		}
		if len(inside.Clients) > 0 { // if all addresses are trusted, the first is the client
			all = append(all, trustTag(trusted)+`,?\s*`+addressIn(inside.Clients)+proxies)
		}
	}
	if len(all) == 1 {
		return all[0]
	}
	return "(?:" + strings.Join(all, ")|(?:") + ")"
}

func addressIn(networks []netip.Prefix) string {
	return "(?:" + regexes.Networks(networkTexts(networks)) + ")"
}

func networkTexts(networks []netip.Prefix) []string {
	texts := make([]string, len(networks))
	for n, p := range networks {
		texts[n] = p.String()
	}
	return texts
}

// fromClients matches the requests of clients in some networks.
func fromClients(r ir.Route, clients []string) *routev3.HeaderMatcher {
	return envoyconf.Header(clientHeader, envoyconf.Pattern(clientPattern(r, clients)))
}

// setHeader replaces a header, unless the value turns out to be empty.
func setHeader(name, value string) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
		Header: &corev3.HeaderValue{Key: name, Value: value}, AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
	}}}
}
