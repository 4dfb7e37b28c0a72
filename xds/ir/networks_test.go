package ir

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/cidr"
)

// longest returns the length of the most specific network that contains an address, or -1.
func longest(networks []netip.Prefix, a netip.Addr) int {
	bits := -1
	for _, p := range networks {
		if p.Contains(a) {
			bits = max(bits, p.Bits())
		}
	}
	return bits
}

// Envoy selects the filter chain with the most specific network, and rejects two chains with the same one.
func TestForwarding_MostSpecificNetworkDecides(t *testing.T) {
	lists := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) string {
		return fmt.Sprintf("10.0.0.%d/%d", rapid.IntRange(0, 31).Draw(t, "host"), rapid.SampledFrom([]int{0, 27, 28, 29, 30, 31, 32}).Draw(t, "bits"))
	}), 0, 4)
	rapid.Check(t, func(t *rapid.T) {
		allow, deny, trust := lists.Draw(t, "allow"), lists.Draw(t, "deny"), lists.Draw(t, "trust")
		f := Forwarding{}.On(&pb.GatewayListener{AllowClients: allow, DenyClients: deny})
		trusted, others := f.Split(cidr.Networks(trust))
		for n := range 33 {
			a := netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})
			in := func(texts []string) bool {
				return slices.ContainsFunc(texts, func(text string) bool { return netip.MustParsePrefix(text).Contains(a) })
			}
			admitted := (len(allow) == 0 || in(allow)) && !in(deny)
			x, y, z := longest(trusted.Clients, a), longest(others.Clients, a), longest(f.Denied, a)
			if x >= 0 && (x == y || x == z) || y >= 0 && y == z {
				t.Fatalf("%v is in one network of two chains", a)
			}
			if max(x, y) > z != admitted || admitted && x > y != in(trust) {
				t.Fatalf("%v: trusted %d, others %d, denied %d; want admitted: %t", a, x, y, z, admitted)
			}
			if f.Restricted && longest(f.Exact().Clients, a) >= 0 != admitted {
				t.Fatalf("%v in %v, want %t", a, f.Exact().Clients, admitted)
			}
		}
	})
}
