package httpfilters

import (
	"fmt"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// cacheStatus is the CEL expression for `${cache_status}`.
const cacheStatus = "metadata.filter_metadata['" + contentMetadata + "']['cache']"

const cacheFactsName = ContentName + ".request"

var defaultCachedStatuses = []uint32{200, 301, 302}

// Authenticates reports whether a service can tell users apart without seeing their credentials.
func Authenticates(p ir.Policies) bool {
	return slices.ContainsFunc(p.Access.GetLevels(), func(level *pb.Access) bool {
		return policy.TakesClaims(level) || policy.TakesConsumers(level) || level.GetExternal() != nil
	})
}

// cacheFactsOf tells content/cache.lua whether a request had a bypass header before the access policies.
func cacheFactsOf(p ir.Policies) (proto.Message, error) {
	if !p.Transform.GetCache().GetEnabled() || !Authenticates(p) {
		return nil, nil
	}
	note := noteHeaders("cache-personal", append([]string{"authorization"}, p.Transform.GetCache().GetBypassHeaders()...))
	return &headersv3.HeaderMutationPerRoute{Mutations: &headersv3.Mutations{RequestMutations: []*mutationv3.HeaderMutation{note}}}, nil
}

// noteHeaders writes to a scratch header whether a request has any of some headers.
func noteHeaders(scratch string, names []string) *mutationv3.HeaderMutation {
	var present []string
	for _, name := range names {
		present = append(present, celString(name)+" in request.headers")
	}
	return writing(policy.ScratchHeaderPrefix+scratch, celOperator(strings.Join(present, " || ")).String(), overwrite, true)
}

// hiddenCredentials returns the headers with credentials that may be removed or replaced before the cache, and whether
// any other header may be removed too. Their values are not kept for the cache, since a tenant's script could read them.
func hiddenCredentials(p ir.Policies) (hidden []string, removesAny bool) {
	for _, level := range p.Access.GetLevels() {
		x := level.GetExternal()
		overGRPC := x != nil && x.GetPath() == ""
		replaced, _ := takenHeaders(x)
		hidden, removesAny = slices.Concat(hidden, consumerHeaders(level), replaced), removesAny || overGRPC || x.GetSendAll()
		if level.GetLogin() != nil || overGRPC {
			hidden = append(hidden, "cookie")
		}
		for _, name := range append([]string{"cookie", level.GetJwt().GetHeader()}, x.GetSend()...) {
			if changesHeader(p.Transform.GetRequest().GetHeaders(), name) {
				hidden = append(hidden, name)
			}
		}
	}
	return hidden, removesAny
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
			changed = append(changed, name)
		}
	}
	if len(changed) > 0 {
		before = append(before, noteHeaders("cache-bypass", changed))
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
	if hidden, removesAny := hiddenCredentials(p); Authenticates(p) && (len(hidden) > 0 || removesAny) {
		context["hidden"], context["removes_any"] = contextSet(hidden), removesAny
		context["scope"] = p.Content.CacheScope + fmt.Sprintln(hidden, removesAny) // earlier responses may vary by them
	}
	return context
}
