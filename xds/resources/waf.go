package resources

import (
	"cmp"
	"encoding/base64"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	extauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/rules"
	"supercluster/xds/ir"
)

const (
	wafName    = "waf"
	wafTimeout = time.Second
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
	input, err := extension("content-type", &matcherv3.HttpRequestHeaderMatchInput{HeaderName: "content-type"})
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
	limit := p.GetTimeout()
	if limit == nil {
		limit = durationpb.New(wafTimeout)
	}
	detects := p.GetMode() == pb.WafMode_WAF_MODE_DETECT
	config := &extauthzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3,
		Services: &extauthzv3.ExtAuthz_GrpcService{GrpcService: &corev3.GrpcService{
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: EnvoyName(cmp.Or(of.Firewall, ir.WAFCluster(p)))}},
			Timeout:         limit,
			InitialMetadata: []*corev3.HeaderValue{
				{Key: rules.Metadata, Value: base64.RawURLEncoding.EncodeToString(encoded)},
				{Key: rules.NameMetadata, Value: p.GetTenant() + "/" + p.GetNamespace() + "/" + p.GetName()},
			},
		}},
		FailureModeAllow: detects || p.GetOnError() == pb.OnError_ON_ERROR_ALLOW,
		StatusOnError:    &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		EncodeRawHeaders: true, // a header that comes twice is two
	}
	if body {
		// Of a larger body the firewall gets one byte too many. So it is the one that refuses, and there is an event.
		config.WithRequestBody = &extauthzv3.BufferSettings{MaxRequestBytes: uint32(rules.BodyLimit(p)) + 1, PackAsBytes: true, AllowPartialMessage: true}
	} else {
		service := config.GetGrpcService()
		service.InitialMetadata = append(service.InitialMetadata, &corev3.HeaderValue{Key: rules.CallMetadata, Value: "1"})
	}
	filter, err := pack(config)
	if err != nil {
		return nil, err
	}
	return execute(only(filter))
}

// judged returns what the firewall has to know of a policy. Those with the same rules are one to it.
func judged(p *pb.Waf) *pb.Waf {
	return &pb.Waf{
		Mode: p.GetMode(), Paranoia: max(1, p.GetParanoia()), // never empty: Envoy leaves out metadata without a value
		Threshold: p.GetThreshold(), Rules: p.GetRules(), Exceptions: p.GetExceptions(),
		RuleSets: p.GetRuleSets(), MaxBody: p.GetMaxBody(), Methods: p.GetMethods(),
	}
}
