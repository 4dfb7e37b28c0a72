package xds

import (
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// roleAdvice says how a caller can get the role authenticator in some namespaces, given as TENANT/NAMESPACE.
// The result is a format for the name of the caller and the list of namespaces.
func roleAdvice(id *pb.Identity, namespaces []string) string {
	switch own := id.GetTenant(); {
	case own == access.AllTenants:
		return "give %q the role authenticator in a region-wide binding, or use a client certificate that has it only in %s"
	case own != "" && slices.ContainsFunc(namespaces, func(in string) bool { return !strings.HasPrefix(in, own+"/") }):
		return "a tenant can bind only its own tokens, so replace %q with a client certificate (--cert, --key, --tenant and --namespace), " +
			"add its name from `supercluster whoami` to `proxies` of the gateway, and give it the token's roles and the role authenticator in %s"
	default:
		return "give %q the role authenticator in %s"
	}
}
