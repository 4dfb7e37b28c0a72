package httpfilters

import (
	"cmp"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/type/metadata/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/limits/rule"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
	"supercluster/xds/merging"
)

// noValue stands for a part of a key that a request lacks.
const noValue = rule.NoValue

// clientEntry is the name that Envoy gives the client's network in a descriptor.
const clientEntry = "masked_remote_address"

// rate is one rate of a policy, for the requests of a route.
type rate struct {
	rule.Rule
	key  []string
	cost uint32
	who  identity
	// delay applies only to the built-in proxy.
	delay *durationpb.Duration
}

// IsGlobal reports whether all proxies share the counters of a limit.
func IsGlobal(p *pb.Limit) bool { return p.GetScope() == pb.LimitScope_LIMIT_SCOPE_GLOBAL }

// ratesIn returns the global rates of some limits, or the local ones.
func ratesIn(of ir.Policies, global bool) []rate {
	all := of.Limit
	var rates []rate
	for _, p := range all.GetLevels() {
		if IsGlobal(p) != global {
			continue
		}
		for _, r := range p.GetRates() {
			x := ruleOf(all, p, cmp.Or(r.GetBurst(), r.GetRequests()), r.GetKey())
			x.Requests, x.Per, x.Plans = r.GetRequests(), r.GetPer().AsDuration(), r.GetPlans()
			rates = append(rates, rate{x, r.GetKey(), min(merging.CostIn(all, p), x.Burst), countedBy(of, p), r.GetDelay()})
		}
	}
	return rates
}

// ruleOf names what a policy counts. Tenant and route are the same for all requests of a route, so they are part of the name.
func ruleOf(all *pb.LimitLevels, p *pb.Limit, most uint32, key []string) rule.Rule {
	parts := slices.Clone(key)
	for n, word := range parts {
		switch word {
		case policy.KeyTenant:
			parts[n] += "=" + all.GetTenant()
		case policy.KeyRoute:
			parts[n] += "=" + all.GetRoute()
		}
	}
	return rule.Rule{Tenant: p.GetTenant(), Namespace: p.GetNamespace(), Policy: p.GetName(), Burst: most, Key: strings.Join(parts, ",")}
}

// keyPart is how Envoy finds one value of a key, and the name of its entry in a descriptor.
type keyPart struct {
	entry  string
	action *routev3.RateLimit_Action
}

// keyForms returns the forms of a key, of which each request has exactly one. Envoy does not count a request that lacks a header, so those
// have a form without the headers.
func (r rate) keyForms() [][]keyPart {
	var always, headers []keyPart
	var present []*routev3.HeaderMatcher
	for _, word := range r.key {
		switch _, name, _ := strings.Cut(word, ":"); strings.TrimSuffix(word, name) {
		case policy.KeyClient: // one machine usually has a whole /64
			always = append(always, keyPart{clientEntry, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_MaskedRemoteAddress_{
				MaskedRemoteAddress: &routev3.RateLimit_Action_MaskedRemoteAddress{V6PrefixMaskLen: wrapperspb.UInt32(64)},
			}}})
		case policy.KeyConsumer:
			always = append(always, fromMetadata(word, noValue, authMetadata, r.who.consumer))
		case policy.KeyClaim:
			always = append(always, claimParts(word, name, r.who)...)
		case policy.KeyHeader:
			present = append(present, &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}})
			headers = append(headers, keyPart{word, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_RequestHeaders_{
				RequestHeaders: &routev3.RateLimit_Action_RequestHeaders{HeaderName: name, DescriptorKey: word},
			}}})
		}
	}
	if len(r.Plans) > 0 && r.Plans[0] != rule.ProbePlan {
		always = append(always, fromMetadata(rule.PlanEntry, noValue, authMetadata, r.who.plan))
	}
	if len(headers) == 0 {
		return [][]keyPart{always}
	}
	lacking := keyPart{rule.HeadersEntry, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_HeaderValueMatch_{
		HeaderValueMatch: &routev3.RateLimit_Action_HeaderValueMatch{DescriptorValue: noValue, ExpectMatch: wrapperspb.Bool(false), Headers: present},
	}}}
	return [][]keyPart{slices.Concat(always, headers), append(always, lacking)}
}

// fromMetadata finds a text in the dynamic metadata of a request. Without it and a fallback the request is not counted.
func fromMetadata(entry, fallback, namespace string, path ...string) keyPart {
	return keyPart{entry, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_Metadata{
		Metadata: &routev3.RateLimit_Action_MetaData{DescriptorKey: entry, MetadataKey: MetadataKey(namespace, path...), DefaultValue: fallback},
	}}}
}

// MetadataKey refers to a value in dynamic metadata.
func MetadataKey(namespace string, path ...string) *metadatav3.MetadataKey {
	key := &metadatav3.MetadataKey{Key: namespace}
	for _, p := range path {
		key.Path = append(key.Path, &metadatav3.MetadataKey_PathSegment{Segment: &metadatav3.MetadataKey_PathSegment_Key{Key: p}})
	}
	return key
}

// descriptors returns how Envoy describes a request for a rate. first gives the entry with the rule.
func (r rate) descriptors(first *routev3.RateLimit_Action) []*routev3.RateLimit {
	var all []*routev3.RateLimit
	for _, form := range r.keyForms() {
		d := &routev3.RateLimit{Actions: []*routev3.RateLimit_Action{first}}
		for _, part := range form {
			d.Actions = append(d.Actions, part.action)
		}
		if r.cost > 1 {
			d.HitsAddend = &routev3.RateLimit_HitsAddend{Number: wrapperspb.UInt64(uint64(r.cost))}
		}
		all = append(all, d)
	}
	return all
}
