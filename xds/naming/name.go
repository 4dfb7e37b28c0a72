package naming

import (
	"cmp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Name returns the name of a service's port for clients: `<service>[.<namespace>[.<port>]]`. The port is omitted if
// it is the default port, and then the namespace too if it is `default`.
func Name(service, namespace, port string) string {
	switch {
	case port != "":
		return service + "." + namespace + "." + port
	case namespace != registry.DefaultNamespace:
		return service + "." + namespace
	default:
		return service
	}
}

// OfTenant names a cluster or route for the proxies of another tenant. No other name has a tilde.
func OfTenant(tenant, name string) string { return tenant + "~" + name }

// CutTenant is the reverse of OfTenant; the tenant is empty if it is that of the proxy.
func CutTenant(name string) (tenant, rest string) {
	if tenant, rest, ok := strings.Cut(name, "~"); ok {
		return tenant, rest
	}
	return "", name
}

// ParseName parses a result of Name. It accepts only the shortest form, so that each service port has exactly one
// name.
func ParseName(name string) (service, namespace, port string, ok bool) {
	service, rest, _ := strings.Cut(name, ".")
	namespace, port, _ = strings.Cut(rest, ".")
	if namespace == "" {
		namespace = registry.DefaultNamespace
	}
	if service == "" || strings.Contains(port, ".") || Name(service, namespace, port) != name {
		return "", "", "", false
	}
	return service, namespace, port, true
}

// WAFCluster returns the name of the cluster of the firewall; empty without a policy for it.
func WAFCluster(p *pb.Waf) string {
	if p == nil {
		return ""
	}
	service, namespace, _ := strings.Cut(cmp.Or(p.GetService(), "waf"), ".")
	return Name(service, cmp.Or(namespace, registry.DefaultNamespace), "")
}
