package pattern

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Network parses an IP address or a CIDR range. IPv4 addresses that are mapped to IPv6 become IPv4.
func Network(s string) (netip.Prefix, bool) {
	p, err := netip.ParsePrefix(s)
	if err != nil {
		a, err := netip.ParseAddr(s)
		if err != nil || a.Zone() != "" {
			return netip.Prefix{}, false
		}
		p = netip.PrefixFrom(a, a.BitLen())
	}
	if p.Addr().Is4In6() && p.Bits() >= 96 {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p.Masked(), true
}

// Networks returns an expression for the canonical text of the addresses in some networks.
func Networks(networks []string) string {
	var v4, all []string
	for _, s := range networks {
		switch p, ok := Network(s); {
		case !ok:
		case p.Addr().Is4():
			v4 = append(v4, ipv4(p))
		case p.IsSingleIP():
			all = append(all, regexp.QuoteMeta(p.Addr().String()))
		default:
			all = append(all, ipv6(p)...)
		}
	}
	if len(v4) > 0 {
		all = append(all, "(?:::ffff:)?(?:"+strings.Join(v4, "|")+")")
	}
	if len(all) == 0 {
		return nothing
	}
	return strings.Join(all, "|")
}

func ipv4(p netip.Prefix) string {
	var parts []string
	for n, b := range p.Addr().As4() {
		if free := 8*(n+1) - p.Bits(); free >= 8 {
			parts = append(parts, "[0-9]+")
		} else {
			parts = append(parts, numbers(int(b), int(b)|(1<<max(0, free)-1), 10))
		}
	}
	return strings.Join(parts, `\.`)
}

// ipv6 returns an expression for each place where `::` can stand for some groups of the prefix, and
// one for the addresses that spell out all of them.
func ipv6(p netip.Prefix) []string {
	const group = "[0-9a-f]+"
	var groups []string
	var zero []bool // whether each group can be 0
	bytes := p.Addr().As16()
	for n := 0; 16*n < p.Bits(); n++ {
		low := int(bytes[2*n])<<8 | int(bytes[2*n+1])
		groups, zero = append(groups, numbers(low, low|(1<<max(0, 16*(n+1)-p.Bits())-1), 16)), append(zero, low == 0)
	}
	fixed := len(groups)
	if fixed == 0 {
		return []string{"[0-9a-f]*:[0-9a-f:]*"}
	}
	all := []string{strings.Join(groups, ":")}
	if fixed < 8 {
		all[0] += ":[0-9a-f:]*"
	}
	for start := range min(fixed, 7) {
		head := strings.Join(groups[:start], ":") + "::"
		for end := start + 2; end <= 8 && !slices.Contains(zero[start:min(end, fixed)], false); end++ {
			tail := slices.Concat(groups[min(end, fixed):], slices.Repeat([]string{group}, 8-max(end, fixed)))
			all = append(all, head+strings.Join(tail, ":"))
		}
	}
	return all
}

// numbers returns an expression for the numbers from low to high, without leading zeros.
func numbers(low, high, base int) string {
	const digits = "0123456789abcdef"
	var all []string
	for low <= high {
		// The longest run of free digits that can follow the other digits of low.
		step, free := 1, 0
		for low > 0 && low%(step*base) == 0 && low+step*base-1 <= high {
			step, free = step*base, free+1
		}
		lead, first := "", low/step%base
		if low/step >= base {
			lead = strconv.FormatInt(int64(low/step/base), base)
		}
		count := min(base-first, (high-low+1)/step)
		all = append(all, lead+"["+digits[first:first+count]+"]"+strings.Repeat("[0-9a-f]", free))
		low += count * step
	}
	return "(?:" + strings.Join(all, "|") + ")"
}
