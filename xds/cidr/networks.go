package cidr

import (
	"net/netip"
	"slices"
)

// All returns the networks of all addresses.
func All() []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
}

// Networks parses addresses and networks. The result is sorted and has no overlaps.
func Networks(texts []string) []netip.Prefix {
	all := make([]netip.Prefix, len(texts))
	for n, text := range texts {
		all[n] = Parse(text)
	}
	return Disjoint(all)
}

// Outside returns the networks that are not completely within one of some others, which are sorted and
// do not overlap.
func Outside(networks, others []netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(networks), func(p netip.Prefix) bool {
		at, found := slices.BinarySearchFunc(others, p.Addr(), func(o netip.Prefix, a netip.Addr) int { return o.Addr().Compare(a) })
		if !found {
			at--
		}
		return at >= 0 && others[at].Bits() <= p.Bits() && others[at].Contains(p.Addr())
	})
}

// AppendWithout appends the parts of a network that are in none of the denied ones.
func AppendWithout(to []netip.Prefix, p netip.Prefix, denied []netip.Prefix) []netip.Prefix {
	denied = slices.DeleteFunc(slices.Clone(denied), func(d netip.Prefix) bool { return !d.Overlaps(p) })
	switch {
	case len(denied) == 0:
		return append(to, p)
	case denied[0].Bits() <= p.Bits():
		return to
	}
	upper := p.Addr().AsSlice()
	upper[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	second, _ := netip.AddrFromSlice(upper)
	to = AppendWithout(to, netip.PrefixFrom(p.Addr(), p.Bits()+1), denied)
	return AppendWithout(to, netip.PrefixFrom(second, p.Bits()+1), denied)
}

// Parse parses an address or a network. The result is invalid if the text is neither.
func Parse(client string) netip.Prefix {
	if address, err := netip.ParseAddr(client); err == nil {
		return netip.PrefixFrom(address, address.BitLen())
	}
	p, _ := netip.ParsePrefix(client)
	return p.Masked()
}

// Disjoint sorts networks and removes those that are invalid or within another one.
func Disjoint(all []netip.Prefix) (kept []netip.Prefix) {
	slices.SortFunc(all, func(a, b netip.Prefix) int {
		if c := a.Addr().Compare(b.Addr()); c != 0 {
			return c
		}
		return a.Bits() - b.Bits()
	})
	for _, p := range all {
		if p.IsValid() && (len(kept) == 0 || !kept[len(kept)-1].Overlaps(p)) {
			kept = append(kept, p)
		}
	}
	return kept
}
