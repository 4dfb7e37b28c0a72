// Package failover defines what clients and servers exchange so that a client can list the servers
// of several regions. See docs/guides/client-failover.md. The package has no state.
package failover

import (
	"cmp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const (
	// Header describes the client's region in a request, and has the server's verdict in a response.
	Header = "x-failover"
	// RevisionsHeader is set by a client that keeps the revisions of this call apart by region itself.
	RevisionsHeader = "x-failover-revisions"
	// NamespaceHeader asks whether a server has the same keys in TENANT/NAMESPACE as the client's region.
	NamespaceHeader = "x-failover-namespace"
	// GroupHeader is in the response if it has, because a group stores the namespace for both regions.
	GroupHeader = "x-failover-group"
	// SecretsSuffix follows the value of NamespaceHeader to ask about secrets and certificates, which a witness lacks.
	SecretsSuffix = "/secrets"
)

// The values of GroupHeader.
const (
	// Serving means that the server has just reached the leader of the group.
	Serving = "serving"
	// Waiting means that it has not, or cannot decrypt the secrets that the client asks about.
	Waiting = "waiting"
)

// The first word of Header in a request.
const (
	// First means that the server is the first in the client's list, and so defines its region.
	First = "first"
	// Region is followed by the name of the client's region.
	Region = "region"
	// Servers is followed by the addresses of the client's first server, and those of this server.
	// Each is a comma-separated list.
	Servers = "servers"
)

// The first word of Header in a response. The name of the server's region follows for an
// authenticated caller.
const (
	Own     = "own"
	Other   = "other"
	Unknown = "unknown"
)

// Allows reports whether another region may serve a method. The server also checks the request.
// revisions is true if the call has RevisionsHeader.
func Allows(method string, revisions bool) bool {
	switch method {
	case pb.WatchService_Watch_FullMethodName, pb.TenantService_ListTenants_FullMethodName:
		return revisions
	case pb.ConfigService_GetConfig_FullMethodName, pb.ConfigService_ListConfigs_FullMethodName,
		pb.ConfigService_PutConfig_FullMethodName, pb.ConfigService_DeleteConfig_FullMethodName,
		pb.ConfigService_ListConfigHistory_FullMethodName, pb.ConfigService_RollbackConfig_FullMethodName,
		pb.ConfigService_Txn_FullMethodName,
		pb.ResourceService_GetResource_FullMethodName, pb.ResourceService_ListResources_FullMethodName,
		pb.ResourceService_PutResource_FullMethodName, pb.ResourceService_DeleteResource_FullMethodName,
		pb.ResourceService_ListResourceHistory_FullMethodName, pb.ResourceService_RollbackResource_FullMethodName,
		pb.ResourceService_CheckResources_FullMethodName, pb.ResourceService_ApplyResources_FullMethodName,
		pb.RegistryService_GetService_FullMethodName, pb.RegistryService_ListServices_FullMethodName,
		pb.RegistryService_PutService_FullMethodName, pb.RegistryService_DeleteService_FullMethodName,
		pb.RegistryService_GetRoute_FullMethodName, pb.RegistryService_ListRoutes_FullMethodName,
		pb.RegistryService_PutRoute_FullMethodName, pb.RegistryService_DeleteRoute_FullMethodName,
		pb.RegistryService_ListInstances_FullMethodName, pb.RegistryService_Lookup_FullMethodName,
		pb.FlagService_EvaluateFlag_FullMethodName, pb.FlagService_EvaluateFlags_FullMethodName,
		pb.SubscriptionService_Subscribe_FullMethodName:
		return true
	default:
		return false
	}
}

// InGroup reports whether another member of a group may serve a method, for a namespace that the group stores.
func InGroup(method string) bool {
	switch method[:strings.LastIndexByte(method, '/')+1] {
	case "/supercluster.v1.KVService/", "/supercluster.v1.LeaseService/", "/supercluster.v1.LockService/":
		return method != pb.KVService_AdvanceRevision_FullMethodName // it can refer to the region
	default:
		return false
	}
}

// Scoped is a request for one namespace.
type Scoped interface {
	GetTenant() string
	GetNamespace() string
}

// Split separates an entry of a server list, [REGION=]ADDRESS.
func Split(entry string) (region, address string) {
	if region, address, ok := strings.Cut(entry, "="); ok && region != "" {
		return region, address
	}
	return "", entry
}

// ByRegion divides a server list into the addresses of its first region, and the others. An address without a name belongs to
// the region before it.
func ByRegion(entries []string) (first string, own, others []string) {
	region := ""
	for i, entry := range entries {
		name, address := Split(entry)
		region = cmp.Or(name, region)
		if i == 0 {
			first = region
		}
		if region == first {
			own = append(own, address)
		} else {
			others = append(others, address)
		}
	}
	return first, own, others
}

// refusalField marks a refusal.
const refusalField = "servers"

// Refuse returns the error for a call that only another region can serve, usually the client's own.
// Its kind makes
// the client try the next server. region is that of the client, or empty if it is not known.
func Refuse(region, format string, args ...any) error {
	e := fault.New(fault.Unavailable, format, args...)
	if e.Field = refusalField; region == "" {
		e.Message += ", and the region of the first server is unknown: list it as REGION=ADDRESS"
	}
	return e
}

// Refused reports whether an error is from Refuse.
func Refused(err error) bool {
	e, ok := fault.As(err)
	return ok && e.Kind == fault.Unavailable && e.Field == refusalField
}
