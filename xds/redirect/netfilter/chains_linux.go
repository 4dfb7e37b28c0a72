package netfilter

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"supercluster/xds/redirect"
)

// natPriority precedes the usual -100, so that a port that Docker publishes does not bypass the sidecar.
const natPriority = -101

type chain struct {
	name     string
	kind     nftables.ChainType
	hookName string
	hook     *nftables.ChainHook
	priority nftables.ChainPriority
	rules    []clause
}

// chains returns the content of the table.
//
// Only a SYN is redirected. If nothing tracked connections before, the next packet of an open connection looks like
// a new one, and redirecting it would reset the connection.
//
// NAT does not see a SYN that is untracked or that matches an existing tracking entry. The guard rejects it, since it
// would otherwise reach the application.
func chains(config *redirect.Config) []chain {
	proxy := user(config.ProxyUID)
	if config.ProxyGID != nil {
		proxy = join(proxy, group(*config.ProxyGID))
	}
	outbound := []clause{skip(proxy), skip(toThisHost())}
	for _, uid := range config.UIDs {
		outbound = append(outbound, skip(user(uid)))
	}
	for _, network := range config.Networks {
		outbound = append(outbound, skip(toNetwork(network)))
	}
	for _, ports := range config.OutboundPorts {
		outbound = append(outbound, skip(toPorts(ports)))
	}
	outbound = append(outbound, join(syn(), redirectTo(redirect.OutboundPort)))

	excluded := []clause{skip(toPorts(redirect.PortRange{First: redirect.StatusPort, Last: redirect.StatusPort}))}
	for _, ports := range config.InboundPorts {
		excluded = append(excluded, skip(toPorts(ports)))
	}
	// The kernel drops packets from outside for these addresses, but only if they have not been redirected.
	loopback := skip(toNetwork(netip.MustParsePrefix("127.0.0.0/8")))
	inbound := slices.Concat(excluded, []clause{loopback, join(syn(), toThisHost(), redirectTo(redirect.InboundPort))})
	// The guard sees every packet, so its first rule passes nearly all of them.
	guard := slices.Concat([]clause{skip(notSYN()), skip(fromLoopback())}, admitted(config), excluded, []clause{join(syn(), reset())})

	return []chain{
		{"outbound", nftables.ChainTypeNAT, "output", nftables.ChainHookOutput, natPriority, outbound},
		{"inbound", nftables.ChainTypeNAT, "prerouting", nftables.ChainHookPrerouting, natPriority, inbound},
		{"guard", nftables.ChainTypeFilter, "input", nftables.ChainHookInput, 0, guard},
	}
}

// admitted returns the guard's rules for translated connections. Ports that are not allowed are redirected too, and
// then reset, so that the NAT rules of another table cannot take them around the sidecar.
func admitted(config *redirect.Config) (rules []clause) {
	if len(config.AllowedPorts) == 0 {
		return []clause{skip(translated())}
	}
	for _, ports := range slices.Concat(config.AllowedPorts, config.InboundPorts) { // another table may translate an excluded port
		rules = append(rules, skip(join(translated(), toOriginalPorts(ports))))
	}
	return rules
}
