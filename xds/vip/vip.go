// Package vip defines the virtual addresses of services.
//
// A service prefers an address that is a hash of its name, so most addresses are never stored. If
// services of a tenant prefer the same address, the newer ones get a Pin: a stored address from a
// range that no hash produces. The hash and the ranges must never change.
//
// The package is pure. A Table is safe for concurrent use while nobody modifies it.
package vip

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
)

// The networks of virtual addresses.
var (
	IPv4 = netip.MustParsePrefix("240.0.0.0/4")
	IPv6 = netip.MustParsePrefix("fd5c:7a1e:93b4::/96")
)

// Hashes start at 240.0.0.0, and pins are in 254.0.0.0/8. The network of the broadcast address is unused.
const (
	firstHashed Address = 240 << 24
	firstPinned Address = 254 << 24
	pinnedCount         = 1 << 24
)

// Contains reports whether an address is in one of the virtual networks.
func Contains(a netip.Addr) bool { return IPv4.Contains(a.Unmap()) || IPv6.Contains(a) }

// Address is a virtual address, which has an IPv4 and an IPv6 form.
type Address uint32

// Preferred returns the address that a service has unless it collides with another.
func Preferred(tenant string, s Service) Address {
	text := append(append(make([]byte, 0, 192), tenant...), '/')
	sum := sha256.Sum256(append(append(append(text, s.Namespace...), '/'), s.Name...))
	return firstHashed + Address(binary.BigEndian.Uint64(sum[:])%uint64(firstPinned-firstHashed))
}

// IPv4 returns the IPv4 form.
func (a Address) IPv4() netip.Addr {
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], uint32(a))
	return netip.AddrFrom4(b)
}

// IPv6 returns the IPv6 form, which ends with the IPv4 form.
func (a Address) IPv6() netip.Addr {
	b := IPv6.Addr().As16()
	binary.BigEndian.PutUint32(b[12:], uint32(a))
	return netip.AddrFrom16(b)
}

// Service names a service within its tenant.
type Service struct{ Namespace, Name string }

// Slot is an address in the tenant with a numeric ID. Each tenant has its own address space.
type Slot uint64

// SlotOf returns the slot of an address.
func SlotOf(tenant uint32, a Address) Slot { return Slot(tenant)<<32 | Slot(a) }

// Tenant returns the numeric ID of the tenant.
func (s Slot) Tenant() uint32 { return uint32(s >> 32) }

// Address returns the address.
func (s Slot) Address() Address { return Address(s) }
