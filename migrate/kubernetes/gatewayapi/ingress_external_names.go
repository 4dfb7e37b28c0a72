package gatewayapi

import (
	"net/netip"
	"strings"

	"supercluster/internal/security/dialguard"
)

// ExternalNameGuard decides which addresses of a Service of the type ExternalName the proxies call.
var ExternalNameGuard = dialguard.Guard{Who: "the proxies", DenyLoopback: true}

// externalPort returns the port of a Service of the type ExternalName, which need not declare it. The controller resolves the name.
func externalPort(service *object, declared *field, number uint32) (*field, *problem) {
	name := strings.TrimSuffix(service.spec.get("externalName").value(), ".")
	if name == "localhost" {
		name = "127.0.0.1"
	}
	if address, err := netip.ParseAddr(name); err == nil {
		if err := ExternalNameGuard.Check(address); err != nil {
			return nil, problemf("UnsupportedValue", "%s names a loopback, link-local, multicast or metadata address", service.Reference)
		}
	}
	if declared == nil && number != 0 {
		return fieldOf(map[string]any{"port": number}), nil
	}
	return declared, nil
}
