package agentapi

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"supercluster/api/consul/wire"
)

// Consul's limits for metadata.
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
)

const kindProxy = "connect-proxy"

// rule is a condition that makes a definition invalid, with Consul's text for it.
type rule struct {
	broken bool
	text   string
}

func firstBroken(rules ...rule) error {
	for _, r := range rules {
		if r.broken {
			return errors.New(r.text)
		}
	}
	return nil
}

// IsStatus reports whether s is the status of a check.
func IsStatus(s string) bool { return s == wire.Passing || s == wire.Warning || s == wire.Critical }

// IsAnyAddress reports whether an address stands for all interfaces of a host.
func IsAnyAddress(address string) bool {
	return address == "0.0.0.0" || address == "::" || address == "[::]"
}

// ValidateWeights checks the weights of a service, which may be nil.
func ValidateWeights(w *wire.Weights) error {
	if w == nil {
		return nil
	}
	return firstBroken(
		rule{w.Passing < 1, "Passing must be greater than 0"},
		rule{w.Warning < 0, "Warning must be greater or equal than 0"},
		rule{max(w.Passing, w.Warning) > math.MaxUint16, "DNS Weight must be between 0 and 65535"},
	)
}

// ValidateMeta checks the metadata of a service or node. reserved allows keys that start with `consul-`.
func ValidateMeta(meta map[string]string, reserved bool) error {
	if err := firstBroken(rule{len(meta) > maxMetaPairs, "Node metadata cannot contain more than 64 key/value pairs"}); err != nil || len(meta) == 0 {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		err := firstBroken(
			rule{key == "", "Key cannot be blank"},
			rule{strings.ContainsFunc(key, notInMetaKey), "Key contains invalid characters"},
			rule{len(key) > maxMetaKey, "Key is too long (limit: 128 characters)"},
			rule{!reserved && strings.HasPrefix(key, "consul-"), "Key prefix 'consul-' is reserved for internal use"},
			rule{len(meta[key]) > maxMetaValue, "Value is too long (limit: 512 characters)"},
		)
		if err != nil {
			return fmt.Errorf("%s ('%s', '%s'): %w", "Couldn't load metadata pair", key, meta[key], err)
		}
	}
	return nil
}

func notInMetaKey(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_'
}

// ValidateService checks the ports of a service, and the fields that depend on its kind.
func ValidateService(s *wire.Service) error {
	if err := cmp.Or(validatePorts(s), validateSidecarPort(s)); err != nil {
		return err
	}
	listens := s.Port != 0 || len(s.Ports) > 0 || s.SocketPath != ""
	switch s.Kind {
	case kindProxy:
		return firstBroken(
			rule{!listens, "Port or SocketPath must be set for a connect-proxy"},
			rule{strings.TrimSpace(s.Proxy.DestinationServiceName) == "", "Proxy.DestinationServiceName must be non-empty for Connect proxy services"},
			rule{s.Proxy.DestinationServiceName == "*", "Proxy.DestinationServiceName must not be a wildcard for Connect proxy services"},
			rule{s.Connect.Native, "A Proxy cannot also be Connect Native, only typical services"},
			rule{slices.ContainsFunc(s.Proxy.Upstreams, func(u wire.Upstream) bool { return u.DestinationName == "" }), "upstream destination name cannot be empty"},
		)
	case "mesh-gateway", "terminating-gateway", "ingress-gateway", "api-gateway":
		misplaced := " configuration is invalid for a " + s.Kind
		return firstBroken(
			rule{s.Port == 0 && s.Kind != "ingress-gateway" && s.Kind != "api-gateway", "Port must be non-zero for a " + s.Kind},
			rule{s.Proxy.DestinationServiceName != "", "The Proxy.DestinationServiceName" + misplaced},
			rule{s.Proxy.DestinationServiceID != "", "The Proxy.DestinationServiceID" + misplaced},
			rule{s.Proxy.LocalServiceAddress != "", "The Proxy.LocalServiceAddress" + misplaced},
			rule{s.Proxy.LocalServicePort != 0, "The Proxy.LocalServicePort" + misplaced},
			rule{s.Proxy.LocalServiceSocketPath != "", "The Proxy.LocalServiceSocketPath" + misplaced},
			rule{len(s.Proxy.Upstreams) > 0, "The Proxy.Upstreams" + misplaced},
		)
	}
	return firstBroken(rule{s.Connect.Native && !listens, "Port or SocketPath must be set for a Connect native service."})
}

func validatePorts(s *wire.Service) error {
	if len(s.Ports) == 0 {
		return nil
	}
	names, defaults := map[string]bool{}, 0
	for _, p := range s.Ports {
		err := firstBroken(
			rule{strings.TrimSpace(p.Name) == "", "Ports.Name cannot be empty"},
			rule{p.Port < 1 || p.Port > math.MaxUint16, "Ports.Port must be between 1 and 65535"},
			rule{names[p.Name], fmt.Sprintf("Ports.Name %q has to be unique", p.Name)},
		)
		if err != nil {
			return err
		}
		if names[p.Name] = true; p.Default {
			defaults++
		}
	}
	return firstBroken(rule{defaults != 1, "exactly one of the Ports must be marked as Default"})
}

// validateSidecarPort checks what does not depend on the catalog, so that a local agent rejects it before it syncs.
func validateSidecarPort(s *wire.Service) error {
	if _, ok := s.Meta[wire.SidecarPortKey]; !ok {
		return nil
	}
	const key = "The Meta key " + wire.SidecarPortKey
	port := int(s.SidecarPort())
	_, notIP := netip.ParseAddr(strings.Trim(s.Address, "[]"))
	return firstBroken(
		rule{port == 0, key + " must be a port between 1 and 65535"},
		rule{s.Port == 0 && len(s.Ports) == 0, key + " requires a Port"},
		rule{port == s.Port || slices.ContainsFunc(s.Ports, func(p wire.ServicePort) bool { return p.Port == port }), key + " must differ from the ports of the service"},
		rule{s.Address != "" && notIP != nil, key + " requires an IP address as the Address"},
	)
}

func validateTaggedAddresses(tagged map[string]wire.ServiceAddress) error {
	for _, name := range [...]string{"lan_ipv4", "wan_ipv4", "lan_ipv6", "wan_ipv6"} {
		at, ok := tagged[name]
		if !ok {
			continue
		}
		family := name[len("lan_"):]
		if addr, err := netip.ParseAddr(at.Address); err != nil || addr.Unmap().Is4() != (family == "ipv4") {
			return fmt.Errorf("%s %q must be a valid %s address", "Service tagged address", name, family)
		}
	}
	return nil
}

func validateProbe(c *wire.CheckDefinition) error {
	periodic := len(c.Args)+len(c.ScriptArgs) > 0 || c.HTTP+c.TCP+c.UDP+c.GRPC+c.H2PING+c.OSService != ""
	alias := c.AliasNode != "" || c.AliasService != ""
	return firstBroken(
		rule{c.SessionName != "", "SessionName is only valid for a check of the type session in /v1/catalog/register"},
		rule{c.Interval > 0 && c.TTL > 0, "Interval and TTL cannot both be specified"},
		rule{periodic && c.Interval <= 0, "Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks"},
		rule{periodic && alias, "Interval cannot be set for Alias checks"},
		rule{alias && c.TTL > 0, "TTL must be not be set for Alias checks"},
		rule{!periodic && !alias && c.TTL <= 0, "TTL must be > 0 for TTL checks"},
		rule{c.OutputMaxSize < 0, "MaxOutputMaxSize must be positive"},
		rule{c.FailuresBeforeWarning > c.FailuresBeforeCritical, "FailuresBeforeWarning can't be higher than FailuresBeforeCritical"},
	)
}

func validateCheckID(id string) error {
	if id == wire.SerfCheck || id == wire.NodeMaintenance || strings.HasPrefix(id, wire.ServiceMaintenancePrefix) {
		return invalid("Invalid check: the ID %q is reserved", id)
	}
	return nil
}
