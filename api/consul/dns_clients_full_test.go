//go:build full

package consul_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"supercluster/dns"
	"supercluster/test/testutil/wait"
)

// HAProxy does not repeat a query over TCP, and discards truncated addresses.
func TestDNS_HAProxy(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	trusted, untrusted := serverWithDNS(t, dns.Config{}), serverWithDNS(t, dns.Config{Trusted: []netip.Prefix{}})
	trusted.addBackends(100)
	untrusted.addBackends(10)
	agent := newLocalAgent(t, trusted).withDNS().started()
	const srv, a = "_web._tcp.service.consul", "web.service.consul:80"
	backends := map[string]struct {
		server, name  string
		size, atLeast int
	}{
		"server-srv": {trusted.dns.Addr(), srv, 8192, 100}, "server-a": {trusted.dns.Addr(), a, 512, 29},
		"agent-srv": {agent.dns, srv, 8192, 100}, "agent-a": {agent.dns, a, 512, 29},
		"untrusted-a": {untrusted.dns.Addr(), a, 8192, 5},
	}
	var config strings.Builder
	for name, b := range backends {
		fmt.Fprintf(&config, "resolvers %s\n nameserver one %s\n accepted_payload_size %d\n", name, b.server, b.size)
		fmt.Fprintf(&config, "backend %s\n server-template web 100 %s resolvers %[1]s resolve-prefer ipv4 init-addr none\n", name, b.name)
	}
	usable := trusted.startHAProxy(config.String())
	defer func() { t.Log(usable()) }()
	for name, b := range backends {
		wait.For(trusted.t, patience, name+" has its servers", func() bool { return usable()[name] >= b.atLeast })
	}
}
