package xds

import (
	"supercluster/registry"
	"supercluster/xds/resources"
)

// deniedFiles returns FeaturePaths if a record names files that the proxies of a dialect do not allow.
// featuresOf must have been called for it.
func (q *needs) deniedFiles(ref registry.Ref, d resources.Dialect) resources.Features {
	if d.DeniesFiles(q.record(ref)) {
		return resources.FeaturePaths
	}
	return 0
}
