package drain

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// Restrict adapts a report, which may be nil, to the permissions of its reader. The warning depends on
// the permissions alone, because its absence would otherwise disclose that no other service is affected.
func Restrict(r *pb.DrainReport, reader *access.Principal) {
	if r != nil && !r.GetDrain().GetUndrain() && !reader.RegionWide(access.VerbGet, access.KindService) {
		r.Warnings = append(r.Warnings, "your permissions limit this list to the services that you may read, and others may be unable to move: "+
			"before you stop instances, check with a region-wide role that has `get service`")
	}
}
