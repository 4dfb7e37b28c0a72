package resolver

import "net/netip"

// maxPublicDatagram limits how much a query with a forged public address is amplified.
const maxPublicDatagram = 1232

// sharedAddresses are those of RFC 6598, which overlay networks use.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// isPublic reports whether a client has a public address. It then gets no recursion and only small datagrams, so that an
// agent on such an address is not an open resolver.
func isPublic(client netip.Addr) bool {
	ip := client.Unmap()
	return !ip.IsLoopback() && !ip.IsPrivate() && !ip.IsLinkLocalUnicast() && !sharedAddresses.Contains(ip)
}
