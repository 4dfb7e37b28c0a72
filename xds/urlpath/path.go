package urlpath

import (
	"cmp"

	pb "supercluster/api/gen/supercluster/v1"
)

// PrefixOf returns the prefix of a route; the default is `/`.
func PrefixOf(r *pb.Route) string { return cmp.Or(r.GetMatch().GetStartsWith(), r.GetPrefix(), "/") }
