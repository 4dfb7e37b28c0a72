package httpfilters

import (
	"cmp"
	"encoding/base64"
	"slices"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	extauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/rules"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/merging"
	"supercluster/xds/naming"
)

const (
	// WAFName is the name of the filter for the firewall.
	WAFName = "waf"
	// maxMetadataValue is Envoy's limit for a configured header value, in bytes.
	maxMetadataValue = 16 << 10
)

// wafOf returns the filter that asks the firewall. It reads bodies whole, but for calls to a gRPC service, whose streams may have no
// end. Elsewhere a client could hide a body behind their content type.
func wafOf(p ir.Policies) (proto.Message, error) {
	if p.WAF == nil {
		return nil, nil
	}
	whole, err := asking(p, true)
	if err != nil {
		return nil, err
	}
	if !p.GRPC {
		return &compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: whole}}, nil
	}
	headers, err := asking(p, false)
	if err != nil {
		return nil, err
	}
	input, err := Extension("content-type", &matcherv3.HttpRequestHeaderMatchInput{HeaderName: "content-type"})
	if err != nil {
		return nil, err
	}
	grpc := &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Prefix{Prefix: "application/grpc"}}
	return &compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: whole, MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
		MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{
			OnMatch: headers, Predicate: matching(input, grpc),
		}}},
	}}}, nil
}

// asking has the composite filter ask the firewall about requests.
func asking(of ir.Policies, body bool) (*xdsmatcherv3.Matcher_OnMatch, error) {
	p := of.WAF
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(judged(p))
	if err != nil {
		return nil, err
	}
	service := authorizationService(cmp.Or(of.Firewall, naming.WAFCluster(p)), envoyconf.RetryOnSafe, wafTimeout(p))
	service.GrpcService.InitialMetadata = append(policyMetadata(base64.RawURLEncoding.EncodeToString(encoded)),
		&corev3.HeaderValue{Key: rules.NameMetadata, Value: p.GetTenant() + "/" + p.GetNamespace() + "/" + p.GetName()},
		&corev3.HeaderValue{Key: rules.ClientMetadata, Value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"})
	config := &extauthzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3, Services: service,
		FailureModeAllow: wafAllowsOnError(p),
		StatusOnError:    &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		EncodeRawHeaders: true, // a header that comes twice is two
	}
	if body {
		// Of a larger body the firewall gets one byte too many. So it is the one that refuses, and there is an event.
		config.WithRequestBody = &extauthzv3.BufferSettings{MaxRequestBytes: uint32(rules.BodyLimit(p)) + 1, PackAsBytes: true, AllowPartialMessage: true}
	} else {
		service.GrpcService.InitialMetadata = append(service.GrpcService.InitialMetadata, &corev3.HeaderValue{Key: rules.CallMetadata, Value: "1"})
	}
	filter, err := envoyconf.Pack(config)
	if err != nil {
		return nil, err
	}
	return Execute(Only(filter))
}

func wafTimeout(p *pb.Waf) *durationpb.Duration {
	return cmp.Or(p.GetTimeout(), durationpb.New(merging.DefaultWAFTimeout))
}

func wafAllowsOnError(p *pb.Waf) bool {
	return p.GetMode() == pb.WafMode_WAF_MODE_DETECT || p.GetOnError() == pb.OnError_ON_ERROR_ALLOW
}

// policyMetadata returns the metadata with an encoded policy. Merged policies can exceed what Envoy
// allows for one value.
func policyMetadata(encoded string) (all []*corev3.HeaderValue) {
	if len(encoded) <= maxMetadataValue {
		return []*corev3.HeaderValue{{Key: rules.Metadata, Value: encoded}}
	}
	for part := range slices.Chunk([]byte(encoded), maxMetadataValue) {
		all = append(all, &corev3.HeaderValue{Key: rules.PartMetadata(len(all)), Value: string(part)})
	}
	return all
}

// bufferForFirewall lets a route buffer the largest body that its firewall accepts. Over HTTP/2 the
// limit is otherwise the window of the stream.
func bufferForFirewall(out *routev3.Route, r ir.Route) {
	large := func(p ir.Policies) bool { return rules.BodyLimit(p.WAF) >= envoyconf.StreamWindow }
	if large(r.Policies) || slices.ContainsFunc(r.Backends, func(b ir.Backend) bool { return large(b.Policies) }) {
		out.RequestBodyBufferLimit = wrapperspb.UInt64(envoyconf.BufferLimit)
	}
}

// judged returns what the firewall has to know of a policy. Those with the same rules are one to it.
func judged(p *pb.Waf) *pb.Waf {
	return &pb.Waf{
		Mode: p.GetMode(), Paranoia: max(1, p.GetParanoia()), // never empty: Envoy leaves out metadata without a value
		Threshold: p.GetThreshold(), Rules: p.GetRules(), Exceptions: p.GetExceptions(),
		RuleSets: p.GetRuleSets(), MaxBody: p.GetMaxBody(), Methods: p.GetMethods(),
	}
}
