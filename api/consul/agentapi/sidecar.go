package agentapi

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/api/consul/wire"
)

// SidecarSuffix follows the ID and the name of a service in those of its sidecar service.
const SidecarSuffix = "-sidecar-proxy"

// The ports that sidecar services get by default.
const (
	minSidecarPort = 21000
	maxSidecarPort = 21255
)

func hasSidecar(d *wire.ServiceDefinition) bool {
	return d.Connect != nil && d.Connect.SidecarService != nil
}

func validateSidecar(d *wire.ServiceDefinition) error {
	if !hasSidecar(d) {
		return nil
	}
	return firstBroken(
		rule{strings.HasSuffix(d.Kind, "-gateway"), "A " + d.Kind + " cannot have a sidecar service defined"},
		rule{d.Connect.SidecarService.ID != "", "A SidecarService cannot specify an ID as this is managed by the agent"},
		rule{hasSidecar(d.Connect.SidecarService), "A SidecarService cannot have a nested SidecarService"},
	)
}

// Sidecar removes the sidecar service from a normalized definition, and returns it as a normalized
// definition of its own, or nil if there is none. Its default port is one that no service in others uses.
func Sidecar(d *wire.ServiceDefinition, others []*wire.Service) (*wire.ServiceDefinition, error) {
	if !hasSidecar(d) {
		return nil, nil
	}
	s := d.Connect.SidecarService
	d.Connect.SidecarService = nil
	s.ID, s.Name, s.Kind = d.ID+SidecarSuffix, cmp.Or(s.Name, d.Name+SidecarSuffix), cmp.Or(s.Kind, kindProxy)
	s.Address, s.Locality, s.Token = cmp.Or(s.Address, d.Address), cmp.Or(s.Locality, d.Locality), cmp.Or(s.Token, d.Token)
	s.Namespace, s.Partition = d.Namespace, d.Partition
	if len(s.Meta) == 0 {
		s.Meta = maps.Clone(d.Meta)
		delete(s.Meta, wire.SidecarPortKey) // only one instance can have that port
	}
	if len(s.Tags) == 0 {
		s.Tags = d.Tags
	}
	s.Proxy = cmp.Or(s.Proxy, &wire.Proxy{})
	p := s.Proxy
	p.DestinationServiceName, p.DestinationServiceID = cmp.Or(p.DestinationServiceName, d.Name), cmp.Or(p.DestinationServiceID, d.ID)
	if p.LocalServiceAddress == "" || p.LocalServicePort == 0 {
		p.LocalServiceSocketPath = cmp.Or(p.LocalServiceSocketPath, d.SocketPath)
	}
	if p.LocalServiceSocketPath == "" {
		p.LocalServiceAddress, p.LocalServicePort = cmp.Or(p.LocalServiceAddress, "127.0.0.1"), cmp.Or(p.LocalServicePort, d.Port)
	}
	if s.Port = cmp.Or(s.Port, sidecarPort(s.ID, others)); s.Port == 0 {
		return nil, invalid("no port provided for sidecar_service and none left in the configured range [%d, %d]", minSidecarPort, maxSidecarPort)
	}
	if isEmpty(s.Check) && len(s.Checks) == 0 {
		listener := net.JoinHostPort(cmp.Or(s.Address, p.LocalServiceAddress, "127.0.0.1"), strconv.Itoa(s.Port))
		s.Checks = []*wire.CheckDefinition{
			{Name: "Connect Sidecar Listening", CheckProbe: wire.CheckProbe{TCP: listener, Interval: wire.Duration(10 * time.Second)}},
			{Name: "Connect Sidecar Aliasing " + d.ID, CheckProbe: wire.CheckProbe{AliasService: d.ID}},
		}
	}
	if err := Normalize(s); err != nil {
		return nil, invalid("Invalid SidecarService: %v", err)
	}
	return s, nil
}

// sidecarPort returns the default port that a sidecar already has, or the lowest free one, or 0.
func sidecarPort(id string, others []*wire.Service) int {
	var used [maxSidecarPort - minSidecarPort + 1]bool
	for _, s := range others {
		if s.Port < minSidecarPort || s.Port > maxSidecarPort {
			continue
		}
		if s.ID == id {
			return s.Port
		}
		used[s.Port-minSidecarPort] = true
	}
	if free := slices.Index(used[:], false); free >= 0 {
		return minSidecarPort + free
	}
	return 0
}
