package redirect

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
)

// MaxExclusions limits each list, so that all rules fit into one netlink transaction.
const MaxExclusions = 64

// ParsePorts parses comma-separated lists of ports and ranges. field names the flag or annotation in errors.
func ParsePorts(field string, values ...string) ([]PortRange, error) {
	return parseList(field, values, parsePortRange)
}

// ParseNetworks is like ParsePorts, for IP addresses and networks in CIDR notation.
func ParseNetworks(field string, values ...string) ([]netip.Prefix, error) {
	return parseList(field, values, parseNetwork)
}

// ParseUIDs is like ParsePorts, for numeric user IDs.
func ParseUIDs(field string, values ...string) ([]uint32, error) {
	return parseList(field, values, ParseID)
}

// parseList returns the distinct entries in their original order.
func parseList[T comparable](field string, values []string, parse func(field, text string) (T, error)) ([]T, error) {
	var list []T
	for _, value := range values {
		for text := range strings.SplitSeq(value, ",") {
			entry, err := parse(field, strings.TrimSpace(text))
			if err != nil {
				return nil, err
			}
			if !slices.Contains(list, entry) {
				list = append(list, entry)
			}
			if len(list) > MaxExclusions {
				return nil, fault.Field(field, "has more than %d entries", MaxExclusions).WithHint("remove or combine entries")
			}
		}
	}
	return list, nil
}

func parsePortRange(field, text string) (PortRange, error) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, errFirst := strconv.ParseUint(from, 10, 16)
	last, errLast := strconv.ParseUint(to, 10, 16)
	if errFirst != nil || errLast != nil || first == 0 || first > last {
		return PortRange{}, fault.Field(field, "%q is not a port or an ascending range of ports", text).
			WithHint("specify ports from 1 to 65535, such as 22 or 9100-9110")
	}
	return PortRange{uint16(first), uint16(last)}, nil
}

func parseNetwork(field, text string) (netip.Prefix, error) {
	cidr := text
	if address, err := netip.ParseAddr(text); err == nil {
		cidr += "/" + strconv.Itoa(address.BitLen())
	}
	network, err := netip.ParsePrefix(cidr)
	switch {
	case err != nil:
		return netip.Prefix{}, fault.Field(field, "%q is not an IP address or network", text).WithHint("specify a network such as 10.0.0.0/8 or 2001:db8::/32")
	case network.Addr().Is4In6():
		return netip.Prefix{}, fault.Field(field, "%q is an IPv4-mapped address, which matches no packet", text).WithHint("use the IPv4 form")
	case network != network.Masked():
		return netip.Prefix{}, fault.Field(field, "%q has host bits set", text).
			WithHint("specify %s for the network, or %s for one address", network.Masked(), network.Addr())
	}
	return network, nil
}

// ParseID parses the numeric ID of a user or group.
func ParseID(field, text string) (uint32, error) {
	uid, err := strconv.ParseUint(text, 10, 32)
	if err != nil || uid == math.MaxUint32 { // Linux reserves the last value
		return 0, fault.Field(field, "%q is not a numeric ID", text).WithHint("`id NAME` prints the user and group IDs of a user")
	}
	return uint32(uid), nil
}
