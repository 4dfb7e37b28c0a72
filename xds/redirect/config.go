package redirect

import (
	"fmt"
	"net/netip"
	"slices"
)

// The ports of a transparent sidecar.
const (
	// OutboundPort receives the connections that the host opens.
	OutboundPort = 15001
	// InboundPort receives the connections to the host.
	InboundPort = 15006
	// StatusPort serves probes. Inbound connections to it are never redirected.
	StatusPort = 15021
)

// Config lists the connections that are not redirected.
type Config struct {
	// ProxyUID is the user that runs the sidecar.
	ProxyUID uint32
	// ProxyGID, if set, is the primary group that a process must also have to count as the sidecar.
	ProxyGID *uint32
	// InboundPorts are ports of the host.
	InboundPorts []PortRange
	// AllowedPorts, if set, are the only ports of the host that callers reach through the sidecar.
	AllowedPorts []PortRange
	// OutboundPorts and Networks are destinations of outbound connections.
	OutboundPorts []PortRange
	Networks      []netip.Prefix
	// UIDs are users that open outbound connections.
	UIDs []uint32
}

// ExcludesInbound reports whether connections to a port of the host bypass the sidecar.
func (c Config) ExcludesInbound(port uint16) bool {
	return port == StatusPort || slices.ContainsFunc(c.InboundPorts, func(r PortRange) bool { return r.Contains(port) })
}

// PortRange is an inclusive range of ports.
type PortRange struct{ First, Last uint16 }

// Contains reports whether a port is in the range.
func (r PortRange) Contains(port uint16) bool { return r.First <= port && port <= r.Last }

// String returns the form that ParsePorts accepts.
func (r PortRange) String() string {
	if r.First == r.Last {
		return fmt.Sprint(r.First)
	}
	return fmt.Sprint(r.First, "-", r.Last)
}
