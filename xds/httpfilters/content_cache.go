package httpfilters

import (
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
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

// cacheMutations returns the request mutations before and after those of a transform. They tell content/cache.lua
// what it cannot see: the credentials and bypass headers that the transform changes, and the host that the router will write.
func cacheMutations(p ir.Policies) (before, after []*mutationv3.HeaderMutation) {
	if !p.Transform.GetCache().GetEnabled() {
		return nil, nil
	}
	var changed []string
	for _, name := range slices.Concat([]string{"authorization", "x-forwarded-client-cert"}, p.Transform.GetCache().GetBypassHeaders()) {
		if changesHeader(p.Transform.GetRequest().GetHeaders(), name) {
			changed = append(changed, celString(name)+" in request.headers")
		}
	}
	if len(changed) > 0 {
		before = append(before, writing(policy.ScratchHeaderPrefix+"cache-bypass", celOperator(strings.Join(changed, " || ")).String(), overwrite, true))
	}
	if text := p.Content.HostTemplate; text != "" {
		after = append(after, writing(policy.ScratchHeaderPrefix+"cache-key", beforeRewrite.format(text), overwrite, true))
	}
	return before, after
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
