package httpfilters

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strings"
	"time"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	previousv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	// How long `supercluster auth` may take for a key or password, and where it may have to ask an issuer.
	consumerTimeout = 2 * time.Second
	issuerTimeout   = 10 * time.Second
	// maxRefusal bounds the body with which an external service refuses a request, in bytes.
	maxRefusal = 64 << 10
)

// authenticating returns the filter that has `supercluster auth` check credentials. later are the policies that follow.
func authenticating(level *pb.Access, later []*pb.Access, id identity) (*extauthzv3.ExtAuthz, error) {
	check := authCheck(level, later)
	check.ConsumerKey, check.PlanKey, check.ClaimsKey = id.consumer, id.plan, id.claims
	asked := check.GetPolicy()
	config := &extauthzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3, StatusOnError: &typev3.HttpStatus{Code: envoyconf.StatusUnavailable}, ValidateMutations: true,
		EncodeRawHeaders: true, // a header that comes twice is two
	}
	if policy.ProxyVerifies(level.GetJwt()) { // a verified token is enough
		config.FilterEnabledMetadata = metadataIs(jwtMetadata, []string{id.claims, "iss"}, saying(level.GetJwt().GetIssuer()))
		config.FilterEnabledMetadata.Invert = true
		asked.Jwt = nil
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(check)
	if err != nil {
		return nil, err
	}
	limit, read := consumerTimeout, consumerHeaders(asked)
	if policy.TakesClaims(asked) {
		limit, read = issuerTimeout, append(read, "authorization", asked.GetJwt().GetHeader())
	}
	if asked.GetLogin() != nil {
		read = append(read, "cookie", "accept", "x-forwarded-proto")
	}
	service := authorizationService(ir.AuthCluster, envoyconf.RetryOnSafe, durationpb.New(limit))
	service.GrpcService.InitialMetadata = []*corev3.HeaderValue{
		{Key: policy.AuthCheckMetadata, Value: base64.RawURLEncoding.EncodeToString(encoded)},
	}
	if j := level.GetJwt(); policy.ProxyVerifies(j) { // for the challenges of a 401
		name := cmp.Or(j.GetHeader(), "authorization")
		service.GrpcService.InitialMetadata = append(service.GrpcService.InitialMetadata, metadataValue(policy.AuthTokenMetadata, name))
		read = append(read, name)
	}
	config.Services, config.AllowedHeaders = service, headerList(read)
	return config, nil
}

// authCheck returns the credentials of a policy, and the headers that it leaves for the later ones.
func authCheck(level *pb.Access, later []*pb.Access) *pb.AuthCheck {
	check := &pb.AuthCheck{Policy: &pb.Access{
		Tenant: level.GetTenant(), Namespace: policy.ConsumerNamespace(level), Name: level.GetName(),
		ApiKey: level.GetApiKey(), Basic: level.GetBasic(), Login: level.GetLogin(), Jwt: level.GetJwt(),
	}}
	for _, next := range later {
		if next.GetTenant() == level.GetTenant() { // another tenant never gets the credentials
			check.Keep = append(check.Keep, consumerHeaders(next)...)
		}
	}
	return check
}

// metadataValue is gRPC metadata with a literal value. A percent sign would begin a variable of Envoy.
func metadataValue(key, value string) *corev3.HeaderValue {
	return &corev3.HeaderValue{Key: key, Value: strings.ReplaceAll(value, "%", "%%")}
}

// takenHeaders divides the headers that an external service sets: the credentials that it reads and
// may replace, and the others, which are removed before it is asked.
func takenHeaders(x *pb.ExternalAuthorization) (replaced, added []string) {
	for _, name := range x.GetTake() {
		if name == "authorization" || name == "cookie" {
			replaced = append(replaced, name)
		} else {
			added = append(added, name)
		}
	}
	return replaced, added
}

// consumerHeaders returns the headers from which a policy reads keys and passwords.
func consumerHeaders(level *pb.Access) (all []string) {
	if level.GetApiKey() != nil {
		all = append(all, level.GetApiKey().GetHeader())
	}
	if level.GetBasic() != nil {
		all = append(all, "authorization")
	}
	return all
}

// authorizing returns the filter that asks a user's service. That may be a tenant's on a shared gateway, so it can change neither the
// identity of a request nor its method, host and path.
func authorizing(x *pb.ExternalAuthorization, cluster string) *extauthzv3.ExtAuthz {
	config := &extauthzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3, StatusOnError: &typev3.HttpStatus{Code: envoyconf.StatusUnavailable},
		FailureModeAllow:  x.GetOnError() == pb.OnError_ON_ERROR_ALLOW,
		ValidateMutations: true, EnforceResponseHeaderLimits: true, MaxDeniedResponseBodyBytes: maxRefusal,
		EnableDynamicMetadataIngestion: wrapperspb.Bool(false),
		DecoderHeaderMutationRules: &mutationv3.HeaderMutationRules{
			DisallowSystem: wrapperspb.Bool(true), DisallowExpression: &matcherv3.RegexMatcher{Regex: "verified[-_].*"},
		},
	}
	if x.GetPath() == "" {
		config.Services = authorizationService(cluster, envoyconf.RetryOn, x.GetTimeout())
		return config
	}
	config.AllowedHeaders = headerList(sentHeaders(x))
	replaced, added := takenHeaders(x)
	config.Services = &extauthzv3.ExtAuthz_HttpService{HttpService: &extauthzv3.HttpService{
		ServerUri:    &corev3.HttpUri{Uri: "http://" + x.GetService(), HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: envoyconf.EnvoyName(cluster)}, Timeout: x.GetTimeout()},
		PathOverride: x.GetPath(),
		AuthorizationRequest: &extauthzv3.AuthorizationRequest{HeadersToAdd: []*corev3.HeaderValue{
			{Key: "x-forwarded-method", Value: "%REQ(:METHOD)%"}, {Key: "x-forwarded-host", Value: "%REQ(:AUTHORITY)%"}, {Key: "x-forwarded-uri", Value: "%REQ(:PATH)%"},
		}},
		AuthorizationResponse: &extauthzv3.AuthorizationResponse{
			AllowedUpstreamHeaders:         headerList(replaced),
			AllowedUpstreamHeadersToAppend: headerList(added),                  // keeps every value of a repeated header
			AllowedClientHeadersOnSuccess:  headerList([]string{"set-cookie"}), // a renewed session
		},
	}}
	request := config.GetHttpService().GetAuthorizationRequest()
	envoyconf.EachSorted(x.GetHeaders(), func(name, text string) {
		request.HeadersToAdd = append(request.HeadersToAdd, &corev3.HeaderValue{Key: name, Value: beforeRewrite.format(text)})
	})
	return config
}

// sentHeaders returns the request headers that an HTTP service receives in addition to authorization.
func sentHeaders(x *pb.ExternalAuthorization) []string {
	return slices.Concat([]string{"cookie", "accept", "x-forwarded-for", "x-forwarded-proto", "x-request-id"}, policy.IdentityHeaders(),
		x.GetSend())
}

// authorizationService is a cluster that is asked over gRPC. A check goes to another instance if
// it reached none, and with on = retryOnSafe also if the first stopped before it responded.
func authorizationService(cluster, on string, limit *durationpb.Duration) *extauthzv3.ExtAuthz_GrpcService {
	previous, _ := envoyconf.Pack(&previousv3.PreviousHostsPredicate{}) // an empty message always encodes
	return &extauthzv3.ExtAuthz_GrpcService{GrpcService: &corev3.GrpcService{
		TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: envoyconf.EnvoyName(cluster)}},
		Timeout:         limit,
		RetryPolicy: &corev3.RetryPolicy{
			RetryOn: on, NumRetries: wrapperspb.UInt32(envoyconf.MaxTries), HostSelectionRetryMaxAttempts: envoyconf.HostAttempts,
			RetryHostPredicate: []*corev3.RetryPolicy_RetryHostPredicate{{
				Name: envoyconf.PreviousHostsName, ConfigType: &corev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: previous},
			}},
			// Envoy also takes the longest pause for the time-out of each attempt.
			RetryBackOff: &corev3.BackoffStrategy{BaseInterval: durationpb.New(time.Millisecond), MaxInterval: limit},
		},
	}}
}

// headerList matches the names that are not empty; nil if there are none.
func headerList(names []string) *matcherv3.ListStringMatcher {
	var all []*matcherv3.StringMatcher
	for _, name := range names {
		if name != "" {
			all = append(all, envoyconf.Exactly(name))
		}
	}
	if len(all) == 0 {
		return nil
	}
	return &matcherv3.ListStringMatcher{Patterns: all}
}
