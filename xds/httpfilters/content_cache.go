package httpfilters

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// cacheStatus is the CEL expression for `${cache_status}`.
const cacheStatus = "metadata.filter_metadata['" + contentMetadata + "']['cache']"

var defaultCachedStatuses = []uint32{200, 301, 302}

// Authenticates reports whether a service can tell users apart without seeing their credentials.
func Authenticates(p ir.Policies) bool {
	return slices.ContainsFunc(p.Access.GetLevels(), func(level *pb.Access) bool {
		return registry.TakesClaims(level) || registry.TakesConsumers(level) || level.GetExternal() != nil
	})
}

// cacheContext returns the settings for content/cache.lua.
func cacheContext(p ir.Policies) map[string]any {
	c := p.Transform.GetCache()
	statuses := c.GetStatuses()
	if len(statuses) == 0 {
		statuses = defaultCachedStatuses
	}
	context := map[string]any{
		"scope": p.Content.CacheScope, "private": Authenticates(p), "ttl": c.GetTtl().AsDuration().Seconds(), "statuses": contextSet(statuses),
	}
	if len(c.GetBypassHeaders()) > 0 {
		context["bypass"] = contextList(c.GetBypassHeaders())
	}
	return context
}
