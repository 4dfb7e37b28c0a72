package httpfilters

import (
	"cmp"
	"time"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// The filter stands in the listener as an empty `composite` one, which takes the whole configuration
// of another filter from a route. ext_proc itself cannot change its timeout for a route.
const (
	extProcName    = "ext_proc"
	extProcTimeout = time.Second
)

// extProcOf returns the filter that has a service look at requests and responses.
func extProcOf(p ir.Policies) (proto.Message, error) {
	cluster, x := cmp.Or(p.ExtProc, ir.ExtProcCluster(p.Transform)), p.Transform.GetExtProc()
	if cluster == "" {
		return nil, nil
	}
	limit := x.GetTimeout()
	if limit == nil {
		limit = durationpb.New(extProcTimeout)
	}
	filter, err := envoyconf.Pack(&extprocv3.ExternalProcessor{
		GrpcService: &corev3.GrpcService{TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{
			EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: envoyconf.EnvoyName(cluster)},
		}},
		FailureModeAllow: x.GetOnError() == pb.OnError_ON_ERROR_ALLOW,
		MessageTimeout:   limit,
		ProcessingMode: &extprocv3.ProcessingMode{
			RequestHeaderMode: extprocv3.ProcessingMode_SEND, ResponseHeaderMode: extprocv3.ProcessingMode_SEND,
			RequestBodyMode: bodyMode(x.GetRequestBody()), ResponseBodyMode: bodyMode(x.GetResponseBody()),
			RequestTrailerMode: extprocv3.ProcessingMode_SKIP, ResponseTrailerMode: extprocv3.ProcessingMode_SKIP,
		},
		RouteCacheAction: extprocv3.ExternalProcessor_RETAIN, // see luaIdle
	})
	if err != nil {
		return nil, err
	}
	run, err := Execute(Only(filter))
	if err != nil {
		return nil, err
	}
	return &compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: run}}, nil
}

func bodyMode(m pb.BodyMode) extprocv3.ProcessingMode_BodySendMode {
	switch m {
	case pb.BodyMode_BODY_MODE_STREAM:
		return extprocv3.ProcessingMode_STREAMED
	case pb.BodyMode_BODY_MODE_WHOLE:
		return extprocv3.ProcessingMode_BUFFERED
	default:
		return extprocv3.ProcessingMode_NONE
	}
}

// Only is the action of a composite filter that runs another one.
func Only(filter *anypb.Any) *compositev3.ExecuteFilterAction {
	return &compositev3.ExecuteFilterAction{TypedConfig: &corev3.TypedExtensionConfig{Name: "filter", TypedConfig: filter}}
}

// Execute returns the result of a matcher that runs an action.
func Execute(do *compositev3.ExecuteFilterAction) (*xdsmatcherv3.Matcher_OnMatch, error) {
	action, err := Extension("run", do)
	if err != nil {
		return nil, err
	}
	return &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{Action: action}}, nil
}

// Extension returns an extension of a matcher with its configuration.
func Extension(name string, config proto.Message) (*xdscorev3.TypedExtensionConfig, error) {
	packed, err := envoyconf.Pack(config)
	return &xdscorev3.TypedExtensionConfig{Name: name, TypedConfig: packed}, err
}

// matching holds if an input matches.
func matching(input *xdscorev3.TypedExtensionConfig, text *xdsmatcherv3.StringMatcher) *xdsmatcherv3.Matcher_MatcherList_Predicate {
	return &xdsmatcherv3.Matcher_MatcherList_Predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
		SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input: input, Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{ValueMatch: text},
		},
	}}
}
