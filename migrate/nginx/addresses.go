package nginx

import (
	"net/netip"
	"slices"

	"supercluster/migrate/conversion"
)

// addressRules are the allow and deny directives of a block, as two sets that do not overlap.
type addressRules struct {
	from            []*node
	allowed, denied []netip.Prefix
	// rest is `allow` or `deny` if a rule covers all other addresses.
	rest string
	// broken is a rule that cannot be converted.
	broken *node
}

// maxAddresses is the number of networks in all allow or deny rules of an access policy.
const maxAddresses = 32 * 64

func parseNetwork(s string) (netip.Prefix, bool) {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), a.Zone() == ""
	}
	p, err := netip.ParsePrefix(s)
	return p.Masked(), err == nil
}

// addressRulesOf returns the rules that apply in a block. In NGINX, the first rule that matches decides.
func (c *converter) addressRulesOf(block *node) *addressRules {
	holder := block.holder("allow", "deny")
	rules := c.addresses[holder]
	if rules != nil {
		return rules
	}
	rules = &addressRules{}
	if c.addresses[holder] = rules; holder == nil {
		return rules
	}
	for _, n := range holder.children {
		if n.name != "allow" && n.name != "deny" || rules.rest != "" {
			continue
		}
		n.Converted()
		rules.from = append(rules.from, n)
		network, ok := parseNetwork(n.arg(0))
		switch {
		case n.arg(0) == "all":
			rules.rest = n.name
		case !ok:
			n.Manual("This is not an IP address or a network. Write the rule in an access policy.")
			rules.broken = n
		case len(rules.allowed) >= maxAddresses || len(rules.denied) >= maxAddresses:
			n.Manual("An access policy holds at most %d networks. Merge them, or filter in a firewall.", maxAddresses)
			rules.broken = n
		case n.name == "allow":
			rules.allowed = append(rules.allowed, c.subtract(network, rules.denied)...)
		default:
			rules.denied = append(rules.denied, c.subtract(network, rules.allowed)...)
		}
	}
	return rules
}

// subtract returns the parts of a network that are in none of some others.
func (c *converter) subtract(network netip.Prefix, others []netip.Prefix) []netip.Prefix {
	c.spend(len(others) / 16)
	others, _ = partition(others, network.Overlaps)
	switch {
	case len(others) == 0:
		return []netip.Prefix{network}
	case slices.ContainsFunc(others, func(o netip.Prefix) bool { return o.Bits() <= network.Bits() }):
		return nil
	}
	bits, upper := network.Bits(), network.Addr().AsSlice()
	upper[bits/8] |= 0x80 >> (bits % 8)
	start, _ := netip.AddrFromSlice(upper)
	return append(c.subtract(netip.PrefixFrom(network.Addr(), bits+1), others), c.subtract(netip.PrefixFrom(start, bits+1), others)...)
}

// lists returns the allow list, if all other clients are refused, or else the deny list.
func (a *addressRules) lists() (allow, deny []string) {
	if a.rest == "deny" {
		return conversion.Networks(a.allowed), nil
	}
	return nil, conversion.Networks(a.denied)
}

func (a *addressRules) refusesAll() bool { return a.rest == "deny" && len(a.allowed) == 0 }
