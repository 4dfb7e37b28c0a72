package drain

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// keptByRoute is a reason why a service cannot move. It is followed by ": NAMESPACE/ROUTE" for those who may know.
const keptByRoute = "a route names the region"

// hideRoutes removes the names of the routes that are not visible from the reasons in a report.
func hideRoutes(r *pb.DrainReport, visible func(tenant, namespace, name string) bool) {
	for _, row := range r.GetServices() {
		route, named := strings.CutPrefix(row.GetKept(), keptByRoute+": ")
		if namespace, name, _ := strings.Cut(route, "/"); named && !visible(row.GetTenant(), namespace, name) {
			row.Kept = keptByRoute
		}
	}
}

// Restrict adapts a report, which may be nil, to the permissions of its reader. The warning depends on
// the permissions alone, because its absence would otherwise disclose that no other service is affected.
func Restrict(r *pb.DrainReport, reader *access.Principal) {
	hideRoutes(r, func(tenant, namespace, name string) bool {
		return reader.Allows(access.Request{Verb: access.VerbGet, Kind: access.KindRoute, Tenant: tenant, Namespace: namespace, Name: name})
	})
	if r != nil && !r.GetDrain().GetUndrain() && !reader.RegionWide(access.VerbGet, access.KindService) {
		r.Warnings = append(r.Warnings, "your permissions limit this list to the services that you may read, and others may be unable to move: "+
			"before you stop instances, check with a region-wide role that has `get service`")
	}
}
