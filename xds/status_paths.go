package xds

import (
	"google.golang.org/protobuf/proto"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// deniedFiles returns FeaturePaths if a record names files that the proxies of a dialect do not allow.
// featuresOf must have been called for it.
func (q *needs) deniedFiles(ref registry.Ref, d resources.Dialect) resources.Features {
	var m proto.Message = q.transforms[ref]
	if r, ok := q.view.Route(ref.Tenant, ref.Namespace, ref.Name); ok && ref.Kind == record.KindRoute {
		m = r.Route
	}
	if d.DeniesFiles(m) {
		return resources.FeaturePaths
	}
	return 0
}
