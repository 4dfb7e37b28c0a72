package httpfilters

import (
	"slices"
	"strconv"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rlsconfigv3 "github.com/envoyproxy/go-control-plane/envoy/config/ratelimit/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	bandwidthv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/bandwidth_share/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	chainv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/filter_chain/v3"
	globalv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	previousv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/limits/rule"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const quotaName = "quota"

// quotaOf returns the filters for global rates, connections and bandwidth.
func quotaOf(p ir.Policies) (proto.Message, error) {
	if p.Limit == nil {
		return nil, nil
	}
	return chained(quotaName, slices.Concat(globalRates(p), connectionLimits(p), bandwidths(p.Limit)))
}

// chained returns what makes a filter_chain filter run some filters; nil for none. A chain in a composite filter would not do: after one
// that waits for a service, Envoy 1.40 skips the others.
func chained(name string, filters []proto.Message) (proto.Message, error) {
	if len(filters) == 0 {
		return nil, nil
	}
	chain := &chainv3.FilterChain{}
	for n, filter := range filters {
		packed, err := envoyconf.Pack(filter)
		if err != nil {
			return nil, err
		}
		chain.Filters = append(chain.Filters, &corev3.TypedExtensionConfig{Name: name + "-" + strconv.Itoa(n), TypedConfig: packed})
	}
	return &chainv3.FilterChainConfigPerRoute{FilterChain: chain}, nil
}

// countingServers are the servers of the bootstrap. A call that one of them does not take goes to another: by round robin alone,
// concurrent calls can meet the same dead server with every attempt, and then pass uncounted.
func countingServers(all *pb.LimitLevels) *corev3.GrpcService {
	previous, _ := envoyconf.Pack(&previousv3.PreviousHostsPredicate{}) // an empty message always encodes
	return &corev3.GrpcService{
		TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: envoyconf.ServerClusterName}},
		RetryPolicy: &corev3.RetryPolicy{
			RetryOn: "connect-failure,refused-stream,reset,unavailable", NumRetries: wrapperspb.UInt32(4), HostSelectionRetryMaxAttempts: envoyconf.HostAttempts,
			RetryHostPredicate: []*corev3.RetryPolicy_RetryHostPredicate{{
				Name: envoyconf.PreviousHostsName, ConfigType: &corev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: previous},
			}},
			RetryBackOff: &corev3.BackoffStrategy{BaseInterval: durationpb.New(time.Millisecond), MaxInterval: countingTime(all)}, // also bounds each attempt
		},
	}
}

// countingTime is the longest that one of the policies waits for the servers, so that none of them makes the others give up early.
func countingTime(all *pb.LimitLevels) *durationpb.Duration {
	var longest time.Duration
	for _, p := range all.GetLevels() {
		longest = max(longest, p.GetTimeout().AsDuration())
	}
	return durationpb.New(longest)
}

// globalRates returns the filter that asks the servers about all rates in one call, if there are any.
func globalRates(of ir.Policies) []proto.Message {
	all := of.Limit
	var descriptors []*routev3.RateLimit
	for _, r := range append(ratesIn(of, true), probeRates(all)...) {
		descriptors = append(descriptors, r.descriptors(&routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_GenericKey_{
			GenericKey: &routev3.RateLimit_Action_GenericKey{DescriptorKey: rule.Entry, DescriptorValue: r.String()},
		}})...)
	}
	if len(descriptors) == 0 {
		return nil
	}
	return []proto.Message{&globalv3.RateLimit{
		Domain: envoyconf.ServerName, RateLimits: descriptors, Timeout: countingTime(all), RateLimitedAsResourceExhausted: true, DisableXEnvoyRatelimitedHeader: true,
		FailureModeDeny: deniesOnError(all), StatusOnError: &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		RateLimitService: &rlsconfigv3.RateLimitServiceConfig{GrpcService: countingServers(all), TransportApiVersion: corev3.ApiVersion_V3},
	}}
}

func deniesOnError(all *pb.LimitLevels) bool {
	return slices.ContainsFunc(all.GetLevels(), func(p *pb.Limit) bool { return p.GetOnError() == pb.OnError_ON_ERROR_DENY })
}

// probeRates returns a rate that counts nothing if connections must fail without servers. The filter for connections cannot fail them.
func probeRates(all *pb.LimitLevels) []rate {
	at := slices.IndexFunc(all.GetLevels(), func(p *pb.Limit) bool { return p.GetConnections() != nil })
	if at < 0 || !deniesOnError(all) {
		return nil
	}
	probe := ruleOf(all, all.GetLevels()[at], 1, nil)
	probe.Requests, probe.Per, probe.Plans = 1, time.Second, []string{rule.ProbePlan}
	return []rate{{Rule: probe}}
}

// connectionLimits returns the filter that holds a stream to a server while a request lasts, if a policy counts connections.
func connectionLimits(of ir.Policies) []proto.Message {
	all := of.Limit
	servers := countingServers(all)
	for _, p := range all.GetLevels() {
		c := p.GetConnections()
		if c == nil {
			continue
		}
		value := ruleOf(all, p, c.GetMax(), c.GetKey()).String() + rule.KeySeparator
		if slices.Contains(c.GetKey(), policy.KeyClient) {
			value += "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%;"
		}
		if slices.Contains(c.GetKey(), policy.KeyConsumer) {
			value += "%DYNAMIC_METADATA(" + authMetadata + ":" + countedBy(of, p).consumer + ")%"
		}
		servers.InitialMetadata = append(servers.InitialMetadata, &corev3.HeaderValue{Key: rule.Metadata + strconv.Itoa(len(servers.InitialMetadata)), Value: value})
	}
	if len(servers.GetInitialMetadata()) == 0 {
		return nil
	}
	if status := connectionStatus(of); status != 0 {
		servers.InitialMetadata = append(servers.InitialMetadata, &corev3.HeaderValue{Key: rule.StatusMetadata, Value: strconv.Itoa(int(status))})
	}
	if deniesOnError(all) {
		wait := countingTime(all).AsDuration().String()
		servers.InitialMetadata = append(servers.InitialMetadata, &corev3.HeaderValue{Key: rule.DenyMetadata, Value: wait})
	}
	return []proto.Message{&extprocv3.ExternalProcessor{
		GrpcService: servers, MessageTimeout: countingTime(all), RouteCacheAction: extprocv3.ExternalProcessor_RETAIN,
		FailureModeAllow: true, // or a server that ends would end the connections that it counts
		// Envoy closes the stream when it has nothing more to send, and trailers are last.
		ProcessingMode: &extprocv3.ProcessingMode{ResponseHeaderMode: extprocv3.ProcessingMode_SKIP, ResponseTrailerMode: extprocv3.ProcessingMode_SEND},
		// Servers need no header, and must not see credentials. The list cannot be empty.
		ForwardRules: &extprocv3.HeaderForwardingRules{AllowedHeaders: &matcherv3.ListStringMatcher{Patterns: []*matcherv3.StringMatcher{envoyconf.Exactly(":scheme")}}},
	}}
}

// bandwidths returns a filter for each policy with a bandwidth. Envoy shares a bucket among all filters that give it the same name.
func bandwidths(all *pb.LimitLevels) []proto.Message {
	var filters []proto.Message
	for _, p := range all.GetLevels() {
		b := p.GetBandwidth()
		limit := func(direction string, bytes uint32) *bandwidthv3.BandwidthShare_Limit {
			if bytes == 0 {
				return nil
			}
			return &bandwidthv3.BandwidthShare_Limit{BucketId: direction + ruleOf(all, p, bytes, b.GetKey()).String(), Kbps: &corev3.RuntimeUInt32{DefaultValue: bytes >> 10}}
		}
		if b != nil {
			filters = append(filters, &bandwidthv3.BandwidthShare{RequestLimit: limit("upload;", b.GetUpload()), ResponseLimit: limit("download;", b.GetDownload())})
		}
	}
	return filters
}
