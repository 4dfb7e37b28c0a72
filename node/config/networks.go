package config

import (
	"fmt"
	"net/netip"
	"strings"
)

// TrustedNetworks parses Trusted. The result is never nil: an empty list trusts no source.
func (d DNS) TrustedNetworks() ([]netip.Prefix, error) {
	all := []netip.Prefix{}
	for _, text := range d.Trusted {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		network, err := netip.ParsePrefix(text)
		if addr, addrErr := netip.ParseAddr(text); addrErr == nil {
			network, err = netip.PrefixFrom(addr, addr.BitLen()), nil
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("%q is not an IP address or a network such as 10.0.0.0/8", text)
		case network.Addr().Is4In6():
			return nil, fmt.Errorf("%q is an IPv4 address in IPv6 notation; write it as IPv4", text)
		}
		all = append(all, network.Masked())
	}
	return all, nil
}

func (c *checker) dnsDomains() {
	d := c.server.DNS
	if d.Domain == "" {
		c.problem("dns.domain", "is required")
	}
	for _, tenant := range d.Tenants {
		if !nodeName.MatchString(tenant) {
			c.problem("dns.tenants", "%q is not a valid tenant name (a-z, 0-9, -, at most 63 bytes)", tenant)
		}
	}
	switch {
	case d.Consul && d.ConsulDomain == "":
		c.problem("dns.consul-domain", "is required with dns.consul")
	case !d.Consul && d.ConsulDomain != "" && d.ConsulDomain != Default().DNS.ConsulDomain:
		c.problem("dns.consul-domain", "has no effect, because dns.consul is false")
	}
}
