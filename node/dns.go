package node

import (
	"supercluster/api/server"
	"supercluster/dns"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// newDNS creates the DNS server and opens its port.
func newDNS(e env, later *late) feature {
	c := e.config
	trusted, _ := c.DNS.TrustedNetworks() // Check has rejected an invalid list
	s := dns.New(dns.Config{
		View: e.observed.View, Reach: later.Reach, Region: c.Region, Domain: c.DNS.Domain, Aliases: c.DNS.Aliases, Addr: c.Listen.DNS,
		Consul: c.DNS.Consul, ConsulDomain: c.DNS.ConsulDomain, Tenants: c.DNS.Tenants, Incomplete: e.gated.incomplete,
		TTL: c.DNS.TTL, RatePerSource: c.DNS.Rate, Trusted: trusted, Ages: later.ages, Log: e.log("dns"), Meter: e.meter("dns"),
	})
	e.listeners.ofFeatures = append(e.listeners.ofFeatures, s)
	err := s.Listen()
	if err != nil && !fault.Is(err, fault.Invalid) { // Invalid refers to the domains, not the port
		err = portFault(err, "listen.dns", "--dns", c.Listen.DNS)
	}
	return feature{
		parts: []lifecycle.Part{{Name: "dns", Run: s.Run}},
		api:   func(c *server.Config) { c.DNS = s },
		err:   err,
	}
}
