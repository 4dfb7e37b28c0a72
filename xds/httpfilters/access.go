package httpfilters

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	// AccessName is the name of the filter for access policies.
	AccessName = "access"

	// Namespaces of dynamic metadata: what Envoy verified, and what `supercluster auth` did.
	jwtMetadata  = "envoy.filters.http.jwt_authn"
	authMetadata = "envoy.filters.http.ext_authz"
	// Keys in them, for the first policy that verifies such an identity. Later ones add their position, so that none overwrites another.
	tokenClaims  = "claims"
	authConsumer = "consumer"
	authPlan     = "plan"

	keysPath = "/.well-known/jwks.json"
	keysTime = 5 * time.Second
)

// identity says where the dynamic metadata of a request has what the nearest policy verified. Empty keys: no policy did so far.
type identity struct {
	claimsIn, claims string // namespace and key
	consumer, plan   string // keys in authMetadata
	consumersOf      string // what the names of consumers begin with: TENANT/NAMESPACE/
}

// after returns the identity once a request has passed the policy at position n.
func (id identity) after(level *pb.Access, n int) identity {
	key := func(name, earlier string) string {
		if earlier == "" {
			return name
		}
		return fmt.Sprintf("%s-%d", name, n)
	}
	if policy.TakesClaims(level) {
		id.claimsIn, id.claims = authMetadata, key(tokenClaims, id.claims)
		if policy.ProxyVerifies(level.GetJwt()) {
			id.claimsIn = jwtMetadata
		}
	}
	if policy.TakesConsumers(level) {
		id.consumer, id.plan = key(authConsumer, id.consumer), key(authPlan, id.plan)
		id.consumersOf = level.GetTenant() + "/" + policy.ConsumerNamespace(level) + "/"
	}
	return id
}

// countedIdentity returns the identity that the limits of a tenant count by: the first that its own policies verify, else the first of all.
func countedIdentity(p ir.Policies, tenant string) identity {
	counted := identity{claimsIn: jwtMetadata, claims: tokenClaims, consumer: authConsumer, plan: authPlan}
	var id identity
	var ownClaims, ownConsumer bool
	for n, level := range p.AccessLevels() {
		id = id.after(level, n)
		own := level.GetTenant() == tenant
		if policy.TakesClaims(level) && (id.claims == tokenClaims || own && !ownClaims) {
			counted.claimsIn, counted.claims, ownClaims = id.claimsIn, id.claims, own
		}
		if policy.TakesConsumers(level) && own && !ownConsumer {
			counted.consumer, counted.plan, ownConsumer = id.consumer, id.plan, true
		}
	}
	return counted
}

// accessOf returns the filters that let requests in, policy by policy.
func accessOf(p ir.Policies) (proto.Message, error) {
	filters, err := accessFilters(p)
	if err != nil {
		return nil, err
	}
	return chained(AccessName, filters)
}

func accessFilters(p ir.Policies) (filters []proto.Message, err error) {
	levels := p.AccessLevels()
	nearest, trusted := identities(p, levels)
	for n := range levels {
		more, err := levelFilters(p, levels, n, nearest[n], trusted[n])
		if err != nil {
			return nil, err
		}
		filters = append(filters, more...)
	}
	return filters, nil
}

// identities returns, for each policy, the identity of a request that has passed it, and the one that counts for its rules.
func identities(p ir.Policies, levels []*pb.Access) (nearest, trusted []identity) {
	var id, owners identity
	for n, level := range levels {
		id = id.after(level, n)
		if p.OwnerTrusts(level) {
			owners = owners.with(level, id)
		}
		if nearest, trusted = append(nearest, id), append(trusted, id); p.OfOwner(level) {
			trusted[n] = owners
		}
	}
	return nearest, trusted
}

// staleHeaders returns the identity headers, of the client or of an earlier policy, that the policy at position n removes.
func staleHeaders(level *pb.Access, n int) (stale []string) {
	if n == 0 || policy.TakesClaims(level) {
		stale = append(stale, policy.HeaderSubject, policy.HeaderClaims)
	}
	if n == 0 || policy.TakesConsumers(level) {
		stale = append(stale, policy.HeaderConsumer, policy.HeaderPlan)
	}
	return stale
}

// levelFilters returns the filters of the policy at position n: deny rules, credentials, allow rules, and the external service.
// id is the nearest identity, and trusted the one that counts for this policy.
func levelFilters(p ir.Policies, levels []*pb.Access, n int, id, trusted identity) (all []proto.Message, err error) {
	level := levels[n]
	all = appendRemoval(all, staleHeaders(level, n))
	if len(level.GetDeny()) > 0 {
		all = append(all, denying(level))
	}
	if policy.ProxyVerifies(level.GetJwt()) {
		all = append(all, tokens(level, p.KeysCluster(level), id.claims))
	}
	if policy.NeedsAuthService(level) {
		ask, err := authenticating(level, slices.Concat(levels[n+1:], p.Destination.GetLevels()), id)
		if err != nil {
			return nil, err
		}
		all = append(all, ask)
	}
	if len(level.GetAllow()) > 0 {
		all = append(all, allowing(level, trusted))
	}
	if x := level.GetExternal(); x != nil {
		_, forged := takenHeaders(x)
		all = append(appendRemoval(all, append(forged, id.headersBeyond(trusted)...)), externalFilters(x, p.ExternalCluster(level), n)...)
	}
	return all, nil
}

// appendRemoval adds a filter that removes headers from requests.
func appendRemoval(filters []proto.Message, headers []string) []proto.Message {
	if len(headers) == 0 {
		return filters
	}
	return append(filters, &headersv3.HeaderMutation{Mutations: &headersv3.Mutations{RequestMutations: mutations(&pb.HeaderChange{Remove: HeaderSpellings(headers)})}})
}

// HeaderSpellings returns names of headers with hyphens and with underscores, which CGI and WSGI do not tell apart.
func HeaderSpellings(headers []string) (all []string) {
	for _, name := range headers {
		all = append(all, name, strings.ReplaceAll(name, "-", "_"))
	}
	return slices.Compact(all)
}

// tokens returns the filter that verifies tokens and puts their claims under a key of jwtMetadata.
//
// The scheme is case-insensitive (RFC 9110, section 11.1), and Envoy's value_prefix is not. So a
// rule checks the scheme, and the provider takes what follows the space.
func tokens(p *pb.Access, keys, claims string) *jwtv3.JwtAuthentication {
	const name, noToken = "token", "none"
	rule := func(provider string) *jwtv3.RequirementRule {
		needs := &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_ProviderName{ProviderName: provider}}
		if policy.NeedsAuthService(p) { // the next filter asks for other credentials then
			needs = &jwtv3.JwtRequirement{RequiresType: &jwtv3.JwtRequirement_AllowMissingOrFailed{AllowMissingOrFailed: &emptypb.Empty{}}}
		}
		return &jwtv3.RequirementRule{
			Match:           &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{}},
			RequirementType: &jwtv3.RequirementRule_Requires{Requires: needs},
		}
	}
	config := &jwtv3.JwtAuthentication{
		Providers: map[string]*jwtv3.JwtProvider{name: tokenProvider(p.GetJwt(), keys, claims)}, Rules: []*jwtv3.RequirementRule{rule(name)},
	}
	if p.GetJwt().GetHeader() != "" {
		return config
	}
	bearer := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: "Bearer "}, IgnoreCase: true}
	config.Rules[0].Match.Headers = []*routev3.HeaderMatcher{envoyconf.Header("authorization", bearer)}
	if !policy.NeedsAuthService(p) { // a request that no rule matches would pass
		config.Providers[noToken], config.Rules = missingToken(), append(config.Rules, rule(noToken))
	}
	return config
}

// missingToken is a provider that rejects every request as one without a token: no client can send
// its pseudo-header. Envoy requires a key, which is never used.
func missingToken() *jwtv3.JwtProvider {
	const keys = `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"AgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}]}` // not on the curve
	return &jwtv3.JwtProvider{
		FromHeaders:         []*jwtv3.JwtHeader{{Name: ":no-token"}},
		JwksSourceSpecifier: &jwtv3.JwtProvider_LocalJwks{LocalJwks: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: keys}}},
	}
}

func tokenProvider(j *pb.Jwt, keys, claims string) *jwtv3.JwtProvider {
	from := &jwtv3.JwtProvider{
		Issuer: j.GetIssuer(), Audiences: j.GetAudiences(), PayloadInMetadata: claims, Forward: true, RequireExpiration: true,
		ClockSkewSeconds: uint32(j.GetClockSkew().GetSeconds()),
		// Without a named header Envoy takes tokens from the query too, from where they get into logs.
		FromHeaders:          []*jwtv3.JwtHeader{{Name: "authorization", ValuePrefix: " "}},
		ForwardPayloadHeader: policy.HeaderClaims,
		ClaimToHeaders:       []*jwtv3.JwtClaimToHeader{{HeaderName: policy.HeaderSubject, ClaimName: "sub"}},
		// Scopes are words with spaces between them; rules ask for one.
		NormalizePayloadInMetadata: &jwtv3.JwtProvider_NormalizePayload{SpaceDelimitedClaims: policy.ScopeClaims()},
		JwksSourceSpecifier:        &jwtv3.JwtProvider_LocalJwks{LocalJwks: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: j.GetJwks()}}},
	}
	if j.GetHeader() != "" {
		from.FromHeaders = []*jwtv3.JwtHeader{{Name: j.GetHeader()}}
	}
	if k := j.GetKeys(); k != nil {
		from.JwksSourceSpecifier = &jwtv3.JwtProvider_RemoteJwks{RemoteJwks: &jwtv3.RemoteJwks{
			HttpUri: &corev3.HttpUri{
				Uri:              "http://" + cmp.Or(k.GetHost(), k.GetService()) + cmp.Or(k.GetPath(), keysPath), // TLS is a matter of the cluster
				HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: envoyconf.EnvoyName(keys)}, Timeout: durationpb.New(keysTime),
			},
			CacheDuration: k.GetKeep(),
		}}
	}
	return from
}

// with replaces the parts of an identity that a policy verifies. passed is the identity of a request
// that has just passed that policy.
func (id identity) with(level *pb.Access, passed identity) identity {
	if policy.TakesClaims(level) {
		id.claimsIn, id.claims = passed.claimsIn, passed.claims
	}
	if policy.TakesConsumers(level) {
		id.consumer, id.plan, id.consumersOf = passed.consumer, passed.plan, passed.consumersOf
	}
	return id
}

// headersBeyond returns the headers that tell of the parts of an identity that are not trusted.
func (id identity) headersBeyond(trusted identity) (all []string) {
	if id.claims != trusted.claims {
		all = append(all, policy.HeaderSubject, policy.HeaderClaims)
	}
	if id.consumer != trusted.consumer {
		all = append(all, policy.HeaderConsumer, policy.HeaderPlan)
	}
	return all
}

// countedBy returns the identity that a limit counts by. The owner of a service that a foreign
// route leads to prefers the first one that it trusts.
func countedBy(p ir.Policies, limit *pb.Limit) identity {
	counted := countedIdentity(p, limit.GetTenant())
	if !p.OfOwner(limit) {
		return counted
	}
	levels := p.AccessLevels()
	passed := make([]identity, len(levels)+1)
	for n, level := range levels {
		passed[n+1] = passed[n].after(level, n)
	}
	for n, level := range slices.Backward(levels) {
		if p.OwnerTrusts(level) {
			counted = counted.with(level, passed[n+1])
		}
	}
	return counted
}
