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
	var m proto.Message
	switch ref.Kind {
	case record.KindRoute:
		if r, ok := q.view.Route(ref.Tenant, ref.Namespace, ref.Name); ok {
			m = r.Route
		}
	case record.KindTransform:
		m = q.transforms[ref]
	}
	if d.DeniesFiles(m) {
		return resources.FeaturePaths
	}
	return 0
}
